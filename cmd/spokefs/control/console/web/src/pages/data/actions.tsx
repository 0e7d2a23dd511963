// What can be done with one entry of a directory.
import { at, get, list, post, remove } from "../../lib/api";
import { beside, bytes, joinPath, plural, relativeTo } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { useMe } from "../../lib/session";
import { saveFile } from "../../lib/transfer";
import type { Entry, Page, Portal, Quota } from "../../lib/types";
import { act, FormDialog, Opens } from "../../ui/dialog";
import { Check, Field, type Values } from "../../ui/form";
import { Load, Name } from "../../ui/layout";
import { SetAccess } from "./access";
import { child, isTaken, pathInNamespace, type Place, placeName } from "./place";
import { Restore, useHistory, Versions } from "./restore";

/** place is the entry's directory. */
export function EntryActions({ entry, place }: { entry: Entry; place: Place }) {
  const { name = "", type } = entry;
  const own = child(place, name);
  const administers = useMe().can("admin", place.portal.namespace);
  const changes = administers && !place.portal.read_only;
  if (place.snapshot) return changes && <Opens about={name} dialog={<Restore place={own} snapshot={place.snapshot} />}>Restore</Opens>;
  return (
    <>
      {administers && type === "file" && <button aria-label={`Download ${name}`} onClick={() => act(() => download(own))}>Download</button>}
      {!place.portal.snapshot && <Opens about={`of ${name}`} dialog={<Versions place={own} />}>Versions</Opens>}
      {changes && type !== "symlink" && <Opens about={`to ${name}`} dialog={<SetAccess place={place} entry={entry} />}>Access</Opens>}
      {changes && <Opens about={name} dialog={<Rename place={own} entry={entry} />}>Rename</Opens>}
      {changes && <Opens about={`${type} ${name}`} dialog={<Remove place={own} entry={entry} />}>Remove</Opens>}
    </>
  );
}

/** Looks for the file first, because the page does not learn that a download has failed. */
async function download(place: Place) {
  if (!(await isTaken(place))) throw new Error(`${place.path} has been removed meanwhile.`);
  saveFile(at`/portals/${place.portal.name}/download`, { path: place.path });
  return "";
}

const isInside = (place: Place, path: string) => relativeTo(pathInNamespace(place), joinPath(path)) !== undefined;

function PortalsInside({ place }: { place: Place }) {
  const all = useQuery([], () => list<Portal>("/portals")).data ?? [];
  const inside = all.filter((p) => p.namespace === place.portal.namespace && !p.snapshot && isInside(place, p.path));
  return inside.length > 0 && <p>These portals stop working: {inside.map((p) => p.name).join(", ")}.</p>;
}

function QuotasInside({ place }: { place: Place }) {
  const all = useQuery([], () => list<Quota>(at`/namespaces/${place.portal.namespace}/quotas`)).data ?? [];
  const inside = all.filter((q) => isInside(place, q.path));
  return inside.length > 0 && <p>These quotas go with it: <Name>{inside.map((q) => q.path).join(", ")}</Name>.</p>;
}

function Rename({ place, entry }: { place: Place; entry: Entry }) {
  const rename = async (v: Values) => {
    const to = beside(place.path, v.exact("to"));
    if (await isTaken({ ...place, path: to })) throw new Error(`${to} exists already. Give the whole new path, with the name.`);
    await post(at`/portals/${place.portal.name}/renames`, { path: place.path, to });
    return `Renamed ${entry.name} to ${to}.`;
  };
  return (
    <FormDialog title={`Rename or move ${placeName(place)}`} submit="Rename" onSubmit={rename}>
      <Field label="New name or path" name="to" required defaultValue={entry.name}
        hint="A path that begins with / is in the portal. Nothing is replaced." />
      {entry.type === "directory" && <PortalsInside place={place} />}
    </FormDialog>
  );
}

/** Says which snapshot could bring a file or tree back. */
function WayBack({ place }: { place: Place }) {
  const describe = (versions: Entry[]) => {
    const newest = versions.findLast((v) => v.snapshots);
    const snapshot = <Name>{newest?.snapshots?.at(-1)}</Name>;
    if (!newest) return <p>No snapshot has it, so it is lost for good.</p>;
    if (newest === versions.at(-1)) return <p>You can restore it from the snapshot {snapshot}, as long as that is kept.</p>;
    return <p>You can restore an older version from the snapshot {snapshot}. The changes since are lost for good.</p>;
  };
  return <Load query={useHistory(place)}>{describe}</Load>;
}

async function hasEntries({ portal, path }: Place) {
  return (await get<Page<Entry>>(at`/portals/${portal.name}/entries`, { path, limit: 1 })).items.length > 0;
}

function Remove({ place, entry: { name, type, total } }: { place: Place; entry: Entry }) {
  const isDirectory = type === "directory";
  const isTree = useQuery([], async () => isDirectory && (await hasEntries(place))).data;
  const run = async (v: Values) => {
    if (isDirectory && !v.checked("all") && (await hasEntries(place))) throw new Error(`${name} is not empty.`);
    await remove(at`/portals/${place.portal.name}/tree`, { path: place.path });
    return `Removed ${name}.`;
  };
  const size = isTree && total && `, with ${plural(total.files, "file")} of ${bytes(total.bytes)} when last counted`;
  return (
    <FormDialog title={`Remove ${type} ${placeName(place)}?`} submit="Remove" danger onSubmit={run}>
      <p>It disappears at every site{size}.</p>
      <WayBack place={place} />
      {isDirectory && <><PortalsInside place={place} /><QuotasInside place={place} /></>}
      {isTree && <Check label="Remove all that is in it" name="all" required />}
    </FormDialog>
  );
}
