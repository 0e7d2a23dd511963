import { useEffect, useState } from "preact/hooks";
import { at, get, getBlob, hasStatus } from "../../lib/api";
import { bytes, count, time } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { useMe } from "../../lib/session";
import type { Entry, Page } from "../../lib/types";
import { Form, type Values } from "../../ui/form";
import { Icon } from "../../ui/icon";
import { Card, Empty, Load, Name } from "../../ui/layout";
import { Table } from "../../ui/table";
import { EntryActions } from "./actions";
import { browseHref, child, type Place } from "./place";

/** Only one page is fetched and drawn at a time, so the size of a directory does not matter. */
const pageSize = 100;

const hasTotals = (place: Place) => !place.snapshot && !place.portal.snapshot;

export function Listing({ place }: { place: Place }) {
  const { portal, path, snapshot } = place;
  const [from, setFrom] = useState("");
  const [cursors, setCursors] = useState<string[]>([]); // of the pages after the first, up to this one
  const after = cursors.at(-1);
  const load = () => {
    const resource = snapshot ? at`/portals/${portal.name}/snapshots/${snapshot}/entries` : at`/portals/${portal.name}/entries`;
    return get<Page<Entry>>(resource, { path, limit: pageSize, from, after });
  };
  const page = useQuery([from, after], load, (p) =>
    (hasTotals(place) && p?.items.some((e) => e.type === "directory" && !e.total) ? 2000 : 30_000));
  const back = () => setCursors(cursors.slice(0, -1));
  const emptied = after !== undefined && page.data?.items.length === 0;
  useEffect(() => void (emptied && back()), [emptied]);
  if (snapshot && hasStatus(page.error, 400, 404)) {
    return <Empty title="The snapshot has no such directory">It may be of another directory, or have been removed.</Empty>;
  }
  const next = page.data?.next;
  const jump = (v: Values) => {
    setFrom(v.exact("from"));
    setCursors([]);
  };
  const pager = (from || after || next) && (
    <>
      <Form class="actions" onSubmit={jump} buttons={() => <button>Jump</button>}><input name="from" aria-label="Jump to a name" placeholder="Jump to a name" autocomplete="off" /></Form>
      <button aria-disabled={!after} onClick={back}>Previous</button>
      <button aria-disabled={!next} onClick={() => next && setCursors([...cursors, next])}>Next</button>
    </>
  );
  const empty = !emptied && <Empty title={from ? "No name sorts at or after that one" : "This directory is empty"} />;
  return (
    <Card title="Contents" actions={pager}>
      <Load query={page}>{({ items }) => (items.length > 0 ? <Entries entries={items} place={place} partial={!!pager} /> : empty)}</Load>
    </Card>
  );
}

function sizeOf(e: Entry, place: Place) {
  if (e.type === "directory" && !hasTotals(place)) return "–";
  if (e.type === "directory") return e.total ? bytes(e.total.bytes) : <span class="muted">counting…</span>;
  return e.type === "file" ? bytes(e.size) : e.type;
}

function LinkTarget({ place: { portal, path } }: { place: Place }) {
  const { data } = useQuery([path], async () => (await getBlob(at`/portals/${portal.name}/link`, { path })).text());
  return data ? <small>→ <Name>{data}</Name></small> : null;
}

function Entries({ entries, place, partial }: { entries: Entry[]; place: Place; partial: boolean }) {
  const readsLinks = useMe().can("admin", place.portal.namespace) && !place.snapshot;
  const name = (e: Entry) => {
    const [own, text] = [child(place, e.name ?? ""), <Name>{e.name}</Name>];
    if (e.raw_name) return text; // a name that is not UTF-8 arrives altered, and would name another file in a request
    if (e.type === "directory") return <a href={browseHref(own)}>{text}</a>;
    return <span>{text}{e.type === "symlink" && readsLinks && <LinkTarget place={own} />}</span>;
  };
  return (
    <Table partial={partial} rows={entries} rowKey={(e) => e.raw_name ?? "/" + e.name} columns={[
      { title: "Name", cell: (e) => <span class="entry"><Icon name={e.type === "directory" ? "data" : "file"} />{name(e)}</span> },
      { title: "Size", kind: "number", cell: (e) => sizeOf(e, place), value: (e) => (e.type === "directory" ? e.total?.bytes : e.size) },
      hasTotals(place) && entries.some((e) => e.type === "directory") &&
        { title: "Files", kind: "number", cell: (e) => e.total && count(e.total.files), value: (e) => e.total?.files },
      { title: "Owner", kind: "number", cell: (e) => `${e.uid}:${e.gid}` },
      { title: "Mode", kind: "number", cell: (e) => e.mode },
      { title: "Modified", kind: "time", cell: (e) => time(e.modified) },
      { title: "Actions", kind: "actions", cell: (e) => !e.raw_name && <EntryActions entry={e} place={place} /> },
    ]} />
  );
}
