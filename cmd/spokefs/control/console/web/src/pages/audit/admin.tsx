import { get } from "../../lib/api";
import { time } from "../../lib/format";
import { useMe } from "../../lib/session";
import type { AuditEntry } from "../../lib/types";
import { Check, Field, type Option, Select, type Values } from "../../ui/form";
import { Badge, Name, type Tone } from "../../ui/layout";
import { type Log, LogView, timeField } from "./log";

const tones: Record<string, Tone> = { ok: "good", failed: "warn", refused: "bad" };

const log: Log<AuditEntry> = {
  title: "Administration",
  note: "Who changed what, and who was refused. Times are in your time zone.",
  fileName: "spokefs-audit",
  csvFields: ["time", "node", "tenant", "user", "token", "from", "action", "namespace", "target", "outcome", "error", "count", "details"],
  page: (query, limit, after) => get("/audit", { ...query, limit, after }),
  warning: ({ unreachable }) => unreachable && `The latest entries of ${unreachable.join(", ")} may be missing, because those hub nodes do not answer.`,
  columns: [
    { title: "Time", kind: "time", cell: (e) => time(e.time) },
    { title: "User", cell: (e) => <><Name>{e.user ?? "–"}</Name><small><Name>{e.from}</Name></small></> },
    { title: "Action", cell: (e) => <><Name>{e.action}</Name><small><Name>{[e.namespace, e.target && `at ${e.target}`].filter(Boolean).join(" ")}</Name></small></> },
    { title: "Outcome", cell: (e) => <Badge tone={tones[e.outcome]}>{e.outcome}{e.count && ` × ${e.count}`}</Badge> },
    { title: "Details", cell: (e) => <>{e.error && <Name>{e.error}</Name>}{e.details !== undefined && <small><Name>{JSON.stringify(e.details)}</Name></small>}</> },
  ],
};

export function AdminLog({ namespaces }: { namespaces: string[] }) {
  const me = useMe();
  const everything = me.canInTenant("admin"); // an admin of one namespace must name it
  const options: Option[] = everything ? [["", "All"], ...namespaces] : namespaces;
  const parse = (v: Values) => ({
    text: v.text("text"),
    query: { user: v.text("user"), namespace: v.text("namespace"), refused: v.checked("refused"), since: timeField(v, "since") },
  });
  return (
    <LogView log={log} initial={{ query: { namespace: everything ? "" : namespaces[0] } }} parse={parse}>
      <Field label="Contains" name="text" type="search" />
      <Field label="User" name="user" />
      <Select label="Namespace" name="namespace" options={options} />
      <Field label="Since" name="since" type="datetime-local" />
      <Check label="Only refusals" name="refused" />
    </LogView>
  );
}
