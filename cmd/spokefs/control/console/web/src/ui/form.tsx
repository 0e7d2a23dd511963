import type { ComponentChildren, InputHTMLAttributes } from "preact";
import { useId, useState } from "preact/hooks";
import { messageOf } from "../lib/api";
import { sizeOf, sizeParts, sizeUnits } from "../lib/format";
import { type Children, Notice } from "./layout";

/** The values of a submitted form. */
export class Values {
  constructor(private data: FormData) {}

  /** Returns a field as it was typed. Paths and passwords may begin or end with a space. */
  exact(name: string): string {
    return this.all(name)[0] ?? "";
  }

  text(name: string): string {
    return this.exact(name).trim();
  }

  number(name: string): number | undefined {
    return this.text(name) === "" ? undefined : Number(this.text(name));
  }

  /** Returns the bytes in a SizeField, or 0 if it is empty. */
  size(): number {
    const bytes = sizeOf(this.number("size") ?? 0, this.text("unit"));
    if (!Number.isSafeInteger(bytes)) throw new Error("The size must be below 8 PiB.");
    return bytes;
  }

  checked(name: string): boolean {
    return this.has(name);
  }

  /** Reports whether the form has a field. */
  has(name: string): boolean {
    return this.data.has(name);
  }

  files(name: string): File[] {
    return this.data.getAll(name).filter((value) => typeof value !== "string");
  }

  all(name: string): string[] {
    return this.data.getAll(name).filter((value) => typeof value === "string");
  }

  /** Splits a field at commas and spaces. */
  words(name: string): string[] {
    return this.text(name).split(/[\s,]+/).filter(Boolean);
  }
}

/** An input drops line breaks, which a path may have. So a field that was not edited yields the value that it was given. */
export function valuesOf(form: HTMLFormElement): Values {
  const data = new FormData(form);
  for (const input of form.querySelectorAll("input")) {
    if (input.type === "text" && input.value === input.defaultValue.replace(/[\r\n]/g, "")) data.set(input.name, input.defaultValue);
  }
  return new Values(data);
}

interface FormProps extends Children {
  onSubmit: (values: Values) => unknown;
  buttons: (busy: boolean) => ComponentChildren;
  class?: string;
}

/** Submits once at a time. If that fails, it shows why and keeps what was typed. */
export function Form({ onSubmit, buttons, children, class: kind = "form" }: FormProps) {
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState("");
  const submit = async (form: HTMLFormElement) => {
    setBusy(true);
    setError("");
    try {
      await onSubmit(valuesOf(form));
    } catch (failure) {
      setError(messageOf(failure));
    }
    setBusy(false);
  };
  return (
    <form class={kind} aria-busy={busy} onSubmit={(event) => { event.preventDefault(); if (!busy) void submit(event.currentTarget); }}>
      {children}
      {error && <Notice tone="bad">{error}</Notice>}
      <div class="actions">{buttons(busy)}</div>
    </form>
  );
}

/** suffix completes the label for screen readers, where several fields have the same one. */
interface Labelled { label: string; suffix?: string; hint?: string }

function Labels({ label, suffix, hint, control }: Labelled &
  { control: (ids: { id: string; "aria-describedby"?: string }) => ComponentChildren }) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}{suffix && <span class="unseen">{suffix}</span>}</label>
      {control({ id, "aria-describedby": hint && `${id}-hint` })}
      {hint && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  );
}

export function Field({ label, suffix, hint, ...input }: Labelled & InputHTMLAttributes<HTMLInputElement>) {
  return <Labels label={label} suffix={suffix} hint={hint}
    control={(ids) => <input autocomplete="off" autocapitalize="off" spellcheck={false} {...ids} {...input} />} />;
}

/** The name of a namespace, portal or spoke. */
export const NameField = ({ label = "Name" }: { label?: string }) => (
  <Field label={label} name="name" required pattern="[a-z0-9][a-z0-9\-]{1,61}[a-z0-9]"
    hint="3 to 63 lower-case letters, digits and hyphens, with no hyphen at either end." />
);

/** A limit in bytes, which Values.size reads. */
export function SizeField({ bytes, hint = "" }: { bytes?: number; hint?: string }) {
  const { number, unit } = bytes ? sizeParts(bytes) : { number: "", unit: "GiB" };
  return (
    <div class="size">
      <Field label="Size" name="size" type="number" min="0" step="any" defaultValue={number} hint={`${hint} Empty means no limit.`} />
      <Select label="Unit" name="unit" options={sizeUnits} initial={unit} />
    </div>
  );
}

export type Option = string | [value: string, title: string];

interface SelectProps extends Labelled {
  name?: string;
  options: Option[];
  initial?: string;
  /** The form is not submitted while the first option is chosen, whose value must be "". */
  required?: boolean;
  onChange?: (value: string) => void;
}

export function Select({ label, suffix, hint, name, options, initial, required, onChange }: SelectProps) {
  const pairs = options.map((o) => (typeof o === "string" ? [o, o] : o));
  const [chosen, setChosen] = useState(initial);
  const value = pairs.some(([v]) => v === chosen) ? chosen : pairs[0]?.[0];
  const change = (to: string) => {
    setChosen(to);
    onChange?.(to);
  };
  return (
    <Labels label={label} suffix={suffix} hint={hint} control={(ids) => (
      <select {...ids} name={name} value={value} required={required} onChange={(event) => change(event.currentTarget.value)}>
        {pairs.map(([v, title]) => <option key={v} value={v}>{title}</option>)}
      </select>
    )} />
  );
}

interface CheckProps extends Labelled { name: string; value?: string; initial?: boolean; required?: boolean }

export function Check({ label, hint, name, value, initial, required }: CheckProps) {
  return (
    <label class="check">
      <input type="checkbox" name={name} value={value ?? "on"} defaultChecked={initial} required={required} />
      <span>{label}{hint && <small>{hint}</small>}</span>
    </label>
  );
}
