import { at, get, put } from "../../lib/api";
import { edits } from "../../lib/edits";
import type { Entry, Page } from "../../lib/types";
import { FormDialog } from "../../ui/dialog";
import { Field, type Values } from "../../ui/form";
import { child, type Place, placeName } from "./place";

/** Sets the owner and the mode of an entry of the directory at place. */
export function SetAccess({ place, entry }: { place: Place; entry: Entry }) {
  const own = child(place, entry.name ?? "");
  const save = async (v: Values) => {
    const { items } = await get<Page<Entry>>(at`/portals/${place.portal.name}/entries`, { path: place.path, from: entry.name, limit: 1 });
    const present = items.find((e) => e.name === entry.name);
    if (!present) throw new Error("It has been removed meanwhile.");
    const { uid, gid, mode } = { ...present, ...edits(entry, { uid: v.number("uid"), gid: v.number("gid"), mode: v.text("mode") }) };
    await put(at`/portals/${place.portal.name}/access`, { uid, gid, mode }, { path: own.path });
    return `Set the owner and the mode of ${entry.name}.`;
  };
  return (
    <FormDialog title={`Access to ${placeName(own)}`} submit="Save" onSubmit={save}>
      <div class="columns">
        <Field label="User ID" name="uid" type="number" min="0" max="4294967294" required defaultValue={String(entry.uid)} />
        <Field label="Group ID" name="gid" type="number" min="0" max="4294967294" required defaultValue={String(entry.gid)} />
      </div>
      <Field label="Mode" name="mode" required pattern="[0-7]{3,4}" defaultValue={entry.mode}
        hint="In octal, such as 2770 for a directory that the group shares. What is in a directory stays as it is." />
    </FormDialog>
  );
}
