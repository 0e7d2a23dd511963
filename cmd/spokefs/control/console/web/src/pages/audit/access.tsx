import { useState } from "preact/hooks";
import { get, getBlob } from "../../lib/api";
import { count, time } from "../../lib/format";
import { useMe } from "../../lib/session";
import type { AccessEntry } from "../../lib/types";
import { Check, Field, type Option, Select, type Values } from "../../ui/form";
import { Badge, Name } from "../../ui/layout";
import { type Log, LogView, timeField } from "./log";

const protocols = ["fuse", "nfs", "s3", "smb", "sftp", "ftp", "http", "admin"];
const actions = ["read", "write", "list", "create", "delete", "rename", "link", "setattr", "lookup", "connect", "gap"];

function Action({ entry: e }: { entry: AccessEntry }) {
  if (e.action === "gap") return <Badge tone="warn">Gap</Badge>;
  return <><Name>{e.action}</Name> {e.refused && <Badge tone="bad">refused</Badge>} {e.uncertain && <Badge tone="warn">uncertain</Badge>}</>;
}

function Subject({ entry: e }: { entry: AccessEntry }) {
  if (e.action === "gap") return <Name>{`${e.lost ? count(e.lost) + " entries are" : "Entries may be"} missing ${e.until ? `until ${time(e.until)}` : "since then"}: ${e.reason ?? ""}`}</Name>;
  return <><Name>{`${e.namespace ?? ""}:${e.path ?? ""}`}</Name>{e.to && <small>to <Name>{e.to}</Name></small>}<small><Name>{e.refused}</Name></small></>;
}

const log: Log<AccessEntry> = {
  title: "File access",
  note: "Who opened, changed, deleted or was refused which path. Times are in your time zone.",
  fileName: "spokefs-access",
  csvFields: ["time", "namespace", "site", "node", "portal", "protocol", "user", "uid", "client", "action", "path", "to", "raw_path", "raw_to", "refused", "uncertain", "until", "reason", "lost"],
  async page(query, limit, after) {
    const { entries, more } = await get<{ entries: AccessEntry[] | null; more: boolean }>("/access-audit", { ...query, limit, until: after ?? query.until });
    return { items: entries ?? [], next: more ? entries?.at(-1)?.time : undefined };
  },
  lines: (query) => getBlob("/access-audit/export", query),
  warning: ({ items }) => (items.some((e) => e.action === "gap") ? "The record has gaps in this period. Each is an entry of its own." : undefined),
  columns: [
    { title: "Time", kind: "time", cell: (e) => time(e.time) },
    { title: "User", cell: (e) => <><Name>{e.user ?? (e.uid === undefined ? "–" : `uid ${e.uid}`)}</Name><small><Name>{e.client}</Name></small></> },
    { title: "Site", cell: (e) => <><Name>{e.site}</Name><small><Name>{e.protocol}</Name></small></> },
    { title: "Action", cell: (e) => <Action entry={e} /> },
    { title: "Path", cell: (e) => <Subject entry={e} /> },
  ],
};

export function AccessLog({ namespaces }: { namespaces: string[] }) {
  const everything = useMe().can("admin"); // anybody else must name a namespace
  const [yesterday] = useState(() => new Date(Date.now() - 86_400_000).toISOString());
  const any = (options: string[]): Option[] => [["", "All"], ...options];
  const parse = (v: Values) => ({
    query: {
      ...Object.fromEntries(["namespace", "user", "site", "protocol", "action"].map((name) => [name, v.text(name)])),
      path: v.exact("path"),
      refused: v.checked("refused"),
      since: timeField(v, "since"),
      until: timeField(v, "until"),
    },
  });
  return (
    <LogView log={log} initial={{ query: { namespace: everything ? "" : namespaces[0], since: yesterday } }} parse={parse}>
      <Select label="Namespace" name="namespace" options={everything ? any(namespaces) : namespaces} />
      <Field label="Path" name="path" placeholder="/" />
      <Field label="User" name="user" />
      <Field label="Site" name="site" />
      <Select label="Protocol" name="protocol" options={any(protocols)} />
      <Select label="Action" name="action" options={any(actions)} />
      <Field label="Since" name="since" type="datetime-local" required defaultValue={time(yesterday).slice(0, 16)} />
      <Field label="Until" name="until" type="datetime-local" />
      <Check label="Only refusals" name="refused" />
    </LogView>
  );
}
