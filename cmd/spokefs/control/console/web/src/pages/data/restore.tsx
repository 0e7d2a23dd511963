import { at, finished, list, post } from "../../lib/api";
import { beside, bytes, count, plural, time } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { useMe } from "../../lib/session";
import type { Entry, Job, RestorePreview } from "../../lib/types";
import { Dialog, FormDialog, Opens } from "../../ui/dialog";
import { Check, Field, type Values } from "../../ui/form";
import { Badge, Empty, Load, Name, Notice } from "../../ui/layout";
import { Table } from "../../ui/table";
import { type Place, placeName } from "./place";

/** Returns the versions of a path, oldest first. */
export const useHistory = ({ portal, path }: Place) => useQuery([], () => list<Entry>(at`/portals/${portal.name}/history`, { path }));

export function Versions({ place }: { place: Place }) {
  const restores = useMe().can("admin", place.portal.namespace) && !place.portal.read_only;
  const history = useHistory(place);
  const restore = ({ snapshots }: Entry) => {
    const latest = snapshots?.at(-1);
    return latest && <Opens about={`from ${latest}`} dialog={<Restore place={place} snapshot={latest} />}>Restore</Opens>;
  };
  const where = ({ snapshots = [] }: Entry) =>
    snapshots.length === 0 ? <Badge tone="info">In no snapshot yet</Badge> : <Name>{snapshots.length > 3 ? `${snapshots[0]} to ${snapshots.at(-1)}` : snapshots.join(", ")}</Name>;
  return (
    <Dialog title={`Versions of ${placeName(place)}`}>
      <Load query={history}>
        {(versions) => (
          <Table rows={versions.toReversed()} rowKey={(v) => v.snapshots?.[0] ?? ""} empty={<Empty title="There is no version" />} columns={[
            { title: "Snapshots", cell: where },
            { title: "Modified", kind: "time", cell: (v) => time(v.modified) },
            { title: "Size", kind: "number", cell: (v) => (v.type === "file" ? bytes(v.size) : v.type), value: (v) => v.size },
            restores && { title: "Actions", kind: "actions", cell: restore },
          ]} />
        )}
      </Load>
    </Dialog>
  );
}

/** A restore from such a snapshot always brings back owners and modes. */
const isUndo = (snapshot: string) => snapshot.startsWith("undo-restore_");

/** Asks for the destination, and then shows what the restore would replace there. */
export function Restore({ place, snapshot }: { place: Place; snapshot: string }) {
  const restores = at`/portals/${place.portal.name}/restores`;
  const review = async (v: Values) => {
    const to = v.exact("to") ? beside(place.path, v.exact("to")) : place.path;
    const request = { snapshot, path: place.path, to, with_access: v.checked("with_access") };
    const preview = await post<RestorePreview>(`${restores}/previews`, request);
    const restore = () => post<Job>(restores, request).then(finished).then(() => `Restored to ${to}.`);
    const title = `Restore ${placeName({ ...place, path: to })} from the snapshot ${snapshot}?`;
    return (
      <FormDialog title={title} submit="Restore" danger={preview.replaced > 0} onSubmit={restore}>
        <Effect {...preview} />
        {request.with_access && <p>Whoever had access in the snapshot gets it back.</p>}
      </FormDialog>
    );
  };
  return (
    <FormDialog title={`Restore ${placeName(place)} from the snapshot ${snapshot}`} submit="Review" onSubmit={review}>
      <Field label="Restore to" name="to" hint="Empty means in place. To keep both versions, give another name, or a path that begins with /." />
      {!isUndo(snapshot) && (
        <Check label="Also give back access that was taken away since" name="with_access"
          hint="This repairs a mistaken chmod or chown, like --with-access." />
      )}
    </FormDialog>
  );
}

function Effect({ exists, replaced, paths = [] }: RestorePreview) {
  if (!exists) return <p>Nothing has that path now, so nothing is replaced.</p>;
  return (
    <>
      {replaced === 0 ? <p>No newer version is replaced.</p> : (
        <Notice tone="warn">
          <div>
            <p>This replaces the newer version of {plural(replaced, "path")}:</p>
            {paths.map((path) => <p key={path}><Name>{path}</Name></p>)}
            {replaced > paths.length && <p>and {count(replaced - paths.length)} more</p>}
          </div>
        </Notice>
      )}
      <p>Files that were removed since come back, and files that the snapshot lacks stay.</p>
      <p>A new snapshot, undo-restore, keeps the present files for a day. To undo this, restore from that one.</p>
    </>
  );
}
