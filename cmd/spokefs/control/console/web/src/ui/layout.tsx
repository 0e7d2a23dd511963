// The parts from which pages are made.
import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import { hasStatus, messageOf, type Query } from "../lib/api";
import { count, percent, visible } from "../lib/format";
import { type Loaded, refresh } from "../lib/query";
import { href } from "../lib/router";

export interface Children { children?: ComponentChildren }
export type Tone = "good" | "warn" | "bad" | "info" | "plain";

export function PageHeader({ title, lead, children }: Children & { title: string; lead: string }) {
  useEffect(() => void (document.title = `${title} · spokefs`), [title]);
  return (
    <header class="page-header">
      <div>
        <h1>{title}</h1>
        <p>{lead}</p>
      </div>
      <div class="actions">{children}</div>
    </header>
  );
}

export function Card({ title, note, actions, children }: Children & { title: string; note?: ComponentChildren; actions?: ComponentChildren }) {
  return (
    <section class="card" aria-label={title}>
      <header>
        <div>
          <h2>{visible(title)}</h2>
          {note && <p>{note}</p>}
        </div>
        <div class="actions">{actions}</div>
      </header>
      {children}
    </section>
  );
}

export function Tabs({ page, tabs, current, query }: { page: string; tabs: [id: string, title: string][]; current: string; query?: Query }) {
  return (
    <nav class="tabs" aria-label="Sections">
      {tabs.map(([id, title]) => (
        <a key={id} href={href(`${page}/${id}`, query)} aria-current={id === current ? "page" : undefined}>{title}</a>
      ))}
    </nav>
  );
}

export const Stats = ({ children }: Children) => <dl class="stats">{children}</dl>;

export function Stat({ label, note, tone = "plain", children }: Children & { label: string; note?: ComponentChildren; tone?: Tone }) {
  return (
    <div role="group" aria-label={label}>
      <dt>{label}</dt>
      <dd class={`value ${tone}`}>{children}</dd>
      {note && <dd class="muted">{note}</dd>}
    </div>
  );
}

export const Badge = ({ tone = "plain", children }: Children & { tone?: Tone }) => <span class={`badge ${tone}`}>{children}</span>;

/** Shows text that a user chose, such as the name of a file. */
export const Name = ({ children }: { children?: string }) => <bdi class="name">{visible(children ?? "")}</bdi>;

export function Meter({ label, part, whole, tone = "info" }: { label: string; part: number; whole: number; tone?: Tone }) {
  return (
    <span class={`meter ${tone}`}>
      <progress aria-label={label} value={part} max={Math.max(whole, 1)} />
      <span>{percent(part, whole)}</span>
    </span>
  );
}

export function Notice({ tone = "info", children }: Children & { tone?: Tone }) {
  return <div class={`notice ${tone}`} role={tone === "bad" ? "alert" : "note"}>{children}</div>;
}

export function Empty({ title, children }: Children & { title: string }) {
  return (
    <div class="empty">
      <strong>{title}</strong>
      {children && <p>{children}</p>}
    </div>
  );
}

export const Forbidden = ({ children }: Children) => <Empty title="Your roles do not allow this">{children}</Empty>;

export const Loading = () => <div class="empty" role="status"><span class="spinner" />Loading…</div>;

/** Shows a query's data, or that it is loading or has failed. */
export function Load<T>({ query: { data, error }, children }: { query: Loaded<T>; children: (data: T) => ComponentChildren }) {
  if (hasStatus(error, 403)) return <Forbidden>{messageOf(error)}</Forbidden>;
  return (
    <>
      {error !== undefined && (
        <Notice tone="bad">
          <span>{messageOf(error)} {data !== undefined && "What is shown below may be out of date."}</span>
          <button onClick={refresh}>Try again</button>
        </Notice>
      )}
      {data !== undefined ? children(data) : error === undefined && <Loading />}
    </>
  );
}

/** Names the nodes whose part of a page is missing. */
export function Failures({ failures }: { failures: string[] }) {
  if (failures.length === 0) return null;
  return (
    <Notice tone="warn">
      <div>
        {failures.slice(0, 5).map((failure) => <p key={failure}>{failure}</p>)}
        {failures.length > 5 && <p>{count(failures.length - 5)} more nodes did not answer.</p>}
      </div>
    </Notice>
  );
}

/** Returns the first items of a long list, and a button that shows more. */
export function useFirst<T>(items: T[], step: number): [T[], ComponentChildren] {
  const [shown, setShown] = useState(step);
  const more = items.length > shown && (
    <div class="more"><button onClick={() => setShown(shown + step)}>Show more ({count(items.length - shown)} left)</button></div>
  );
  return [items.slice(0, shown), more];
}
