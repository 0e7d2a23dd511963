// One modal dialog at a time, and a line that reports what was done.
import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { messageOf } from "../lib/api";
import { visible } from "../lib/format";
import { refresh } from "../lib/query";
import { route } from "../lib/router";
import { Store } from "../lib/store";
import { Form, type Values } from "./form";
import type { Children } from "./layout";

const current = new Store<{ key: number; content: ComponentChildren } | null>(null);
const report = new Store<{ text: string; failed?: boolean } | null>(null);
let dialogs = 0;

export const showDialog = (content: ComponentChildren) => current.set({ key: ++dialogs, content });
export const closeDialog = () => current.set(null);
export const announce = (text: string) => report.set({ text });

/** Makes a change that needs no dialog, and announces the text that it returns or its error. */
export function act(change: () => Promise<string>) {
  change().then(announce, (error) => report.set({ text: messageOf(error), failed: true })).finally(refresh);
}

export function Overlays() {
  const [dialog, message] = [current.use(), report.use()];
  useLayoutEffect(() => closeDialog, [route.use()]);
  useEffect(() => {
    // The timer is cleared only after the next paint, so it may fire when a newer message has already been set.
    const timer = setTimeout(() => report.value === message && report.set(null), message?.failed ? 20_000 : 6000);
    return () => clearTimeout(timer);
  }, [message]);
  return (
    <>
      {dialog && <div key={dialog.key}>{dialog.content}</div>}
      <div class="toasts" role="status">{message && <p class={message.failed ? "bad" : undefined}>{visible(message.text)}</p>}</div>
    </>
  );
}

/** The browser keeps the focus inside, closes it on Escape, and then gives the focus back. */
function Modal({ title, wide, children }: Children & { title: string; wide?: boolean }) {
  const element = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const dialog = element.current!;
    dialog.showModal();
    return () => dialog.close();
  }, []);
  const [shown] = useState(current.value);
  return (
    <dialog ref={element} class={wide ? "wide" : undefined} aria-label={title} onClose={() => current.value === shown && closeDialog()}>
      <h2>{visible(title)}</h2>
      {children}
    </dialog>
  );
}

export function Dialog({ title, children }: Children & { title: string }) {
  return (
    <Modal title={title} wide>
      <div class="form">
        {children}
        <div class="actions"><button onClick={closeDialog}>Close</button></div>
      </div>
    </Modal>
  );
}

interface FormDialogProps extends Children {
  title: string;
  submit: string;
  /** Marks a change that destroys something. Without fields the focus starts on Cancel, so that Enter does no harm. */
  danger?: boolean;
  /** Makes the change, and returns a text to announce or the dialog to show next. */
  onSubmit: (values: Values) => Promise<ComponentChildren>;
}

export function FormDialog({ title, submit, danger, onSubmit, children }: FormDialogProps) {
  const run = async (values: Values) => {
    const shown = current.value;
    try {
      const next = await onSubmit(values).finally(refresh);
      if (typeof next !== "string") return showDialog(next);
      announce(next);
      if (current.value === shown) closeDialog();
    } catch (error) {
      if (current.value === shown) throw error;
      report.set({ text: messageOf(error), failed: true }); // the dialog was closed meanwhile
    }
  };
  const buttons = (busy: boolean) => (
    <>
      <button type="button" onClick={closeDialog}>{busy ? "Continue in the background" : "Cancel"}</button>
      <button class={danger ? "danger" : "primary"} aria-disabled={busy}>{busy && <span class="spinner" />}{submit}</button>
    </>
  );
  return <Modal title={title}><Form onSubmit={run} buttons={buttons}>{children}</Form></Modal>;
}

/** A button that opens a dialog. about completes its name for screen readers. */
export function Opens({ dialog, primary, about, children }: { dialog: ComponentChildren; primary?: boolean; about?: string; children: string }) {
  return <button class={primary ? "primary" : undefined} aria-label={about && `${children} ${about}`} onClick={() => showDialog(dialog)}>{children}</button>;
}

/** A button for a destructive action, which asks first. children say what will be lost, and run returns what to announce. */
export function Confirm({ verb, about, run, children }: Children & { verb: string; about: string; run: () => Promise<string> }) {
  return <Opens about={about} dialog={<FormDialog title={`${verb} ${about}?`} submit={verb} danger onSubmit={run}><p>{children}</p></FormDialog>}>{verb}</Opens>;
}
