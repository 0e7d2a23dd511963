import { useState } from "preact/hooks";
import { at, messageOf, put } from "../../lib/api";
import { bytes, plural, sum } from "../../lib/format";
import { sendFile } from "../../lib/transfer";
import { track, type Upload, uploads } from "../../lib/uploads";
import { FormDialog } from "../../ui/dialog";
import { Check, Field, type Values } from "../../ui/form";
import { Meter, Name, Notice } from "../../ui/layout";
import { child, isTaken, type Place, placeName } from "./place";

function Progress({ upload: { name, sent, total, stop }, label }: { upload: Upload; label?: string }) {
  return (
    <div class="toolbar">
      <p><Name>{name}</Name><small>{bytes(sent)} of {bytes(total)}</small></p>
      <Meter label="Uploaded" part={sent} whole={total} />
      <button type="button" aria-label={label} onClick={() => stop.abort()}>Stop</button>
    </div>
  );
}

export const Uploads = () => (
  <div role="group" aria-label="Uploads">
    {uploads.use().map((u, i) => <Notice key={i}><Progress upload={u} label={`Stop uploading ${u.name}`} /></Notice>)}
  </div>
);

const identityOf = (f: File) => JSON.stringify([f.name, f.size, f.lastModified]);

/** Sends files one after the other. Each appears whole or not at all, and a second try begins with the one that has failed. */
export function UploadFiles({ place }: { place: Place }) {
  const [arrived] = useState(new Set<string>());
  const [stop, setStop] = useState<AbortController>();
  const progress = uploads.use().find((u) => u.stop === stop);
  const upload = async (v: Values) => {
    const chosen = v.files("files");
    const missing = () => chosen.filter((f) => !arrived.has(identityOf(f)));
    const files = missing();
    for (const file of v.checked("replace") ? [] : files) {
      if (await isTaken(child(place, file.name))) throw new Error(`Nothing was uploaded, because ${file.name} exists already.`);
    }
    const stop = new AbortController();
    setStop(stop);
    await track(stop, sum(files, (f) => f.size), async (report) => {
      let done = 0;
      for (const file of files) {
        report(file.name, done);
        const query = { path: child(place, file.name).path };
        await sendFile(at`/portals/${place.portal.name}/file`, query, file, (sent) => report(file.name, done + sent), stop.signal)
          .catch((error) => {
            throw new Error(`Uploaded ${chosen.length - missing().length} of ${plural(chosen.length, "file")}. ${file.name}: ${messageOf(error)}`);
          });
        arrived.add(identityOf(file));
        done += file.size;
      }
    });
    return `Uploaded ${plural(chosen.length, "file")}.`;
  };
  return (
    <FormDialog title={`Upload to ${placeName(place)}`} submit="Upload" onSubmit={upload}>
      <Field
        label="Files"
        name="files"
        type="file"
        multiple
        required
        hint="New files belong to root. A replaced file keeps its owner and mode."
      />
      <Check label="Replace files of the same name" name="replace" />
      {progress && <Progress upload={progress} />}
    </FormDialog>
  );
}

export function NewDirectory({ place }: { place: Place }) {
  const create = async (v: Values) => {
    const name = v.exact("name");
    if (name.includes("/") || name === "." || name === "..") throw new Error("A name cannot have a slash, or be . or .. alone.");
    if (await isTaken(child(place, name))) throw new Error(`${name} exists already.`);
    await put(at`/portals/${place.portal.name}/directory`, undefined, { path: child(place, name).path });
    return `Created the directory ${name}.`;
  };
  return (
    <FormDialog title={`Create a directory in ${placeName(place)}`} submit="Create" onSubmit={create}>
      <Field label="Name" name="name" required hint="It belongs to root." />
    </FormDialog>
  );
}
