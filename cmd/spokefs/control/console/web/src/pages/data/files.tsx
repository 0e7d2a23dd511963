import { at, get, hasStatus, messageOf } from "../../lib/api";
import { ago, bytes, count, joinPath } from "../../lib/format";
import { inStricterPortal } from "../../lib/portals";
import { useQuery } from "../../lib/query";
import { go, href } from "../../lib/router";
import { useMe } from "../../lib/session";
import type { Portal, Total } from "../../lib/types";
import { FormDialog, Opens } from "../../ui/dialog";
import { Field, Select, type Values } from "../../ui/form";
import { Empty, Name, Notice, Stat, Stats } from "../../ui/layout";
import { SiteCaches } from "./cache";
import { Listing } from "./listing";
import { browseHref, type Place, placeName, placeQuery } from "./place";
import { Restore, Versions } from "./restore";
import { NewDirectory, UploadFiles } from "./upload";

export function Files({ place, portals }: { place: Place; portals: Portal[] }) {
  const snapshot = place.snapshot ?? place.portal.snapshot; // which has neither totals nor versions
  const writes = useMe().can("admin", place.portal.namespace) && !place.portal.read_only;
  const inner = snapshot ? undefined : inStricterPortal(place, portals);
  const key = JSON.stringify([placeName(place), snapshot]);
  return (
    <>
      <div class="toolbar">
        <Breadcrumbs place={place} />
        <div class="actions">
          <Opens dialog={<GoTo place={place} portals={portals} />}>Go to a path</Opens>
          {!snapshot && <Opens dialog={<Versions place={place} />} about="of this directory">Versions</Opens>}
          {writes && !snapshot && <Opens dialog={<NewDirectory place={place} />}>New directory</Opens>}
          {writes && !snapshot && <Opens primary dialog={<UploadFiles place={place} />}>Upload files</Opens>}
          {writes && place.snapshot && <Opens dialog={<Restore place={place} snapshot={place.snapshot} />}>Restore this directory</Opens>}
        </div>
      </div>
      {place.portal.snapshot && <Notice><span>This portal shows the snapshot <Name>{snapshot}</Name>.</span></Notice>}
      {place.snapshot && (
        <Notice>
          <span>These are the files of the snapshot <Name>{snapshot}</Name>.</span>
          <a href={href("data/snapshots", { ...placeQuery(place), snapshot: undefined })}>Choose another</a>
        </Notice>
      )}
      {inner && (
        <Notice tone="warn">
          <span>
            The umask and the audit of the portal <Name>{inner.portal.name}</Name> do not apply here.{" "}
            <a href={browseHref(inner)}>Open this directory through it</a>
          </span>
        </Notice>
      )}
      {snapshot ? <Listing key={key} place={place} /> : <Directory key={key} place={place} />}
    </>
  );
}

function Directory({ place }: { place: Place }) {
  const total = useQuery([], () => get<Total>(at`/portals/${place.portal.name}/total`, { path: place.path }), (t) => (t?.counted ? 10_000 : 500));
  if (hasStatus(total.error, 400, 404)) {
    const snapshots = <a href={href("data/snapshots", placeQuery(place))}>Look for it in a snapshot</a>;
    return <Empty title="There is no such directory">{messageOf(total.error)}. {snapshots}</Empty>;
  }
  const t = total.data;
  const figure = (text: string) => (t?.counted ? text : <span class="muted">{total.error ? "Unknown" : "Counting…"}</span>);
  return (
    <>
      <Stats>
        <Stat label="Size">{figure(bytes(t?.bytes ?? 0))}</Stat>
        <Stat label="Files">{figure(count(t?.files ?? 0))}</Stat>
        <Stat label="Directories">{figure(count(t?.directories ?? 0))}</Stat>
        <Stat label="Counted">{figure(ago(t?.counted ?? ""))}</Stat>
      </Stats>
      <SiteCaches place={place} />
      <Listing place={place} />
    </>
  );
}

function Breadcrumbs({ place }: { place: Place }) {
  const names = place.path.split("/").filter(Boolean);
  return (
    <nav class="breadcrumbs" aria-label="Path">
      {[place.portal.name, ...names].map((name, i) => (
        <a key={i} href={browseHref({ ...place, path: joinPath(...names.slice(0, i)) })} aria-current={i === names.length ? "location" : undefined}><Name>{name}</Name></a>
      ))}
    </nav>
  );
}

function GoTo({ place, portals }: { place: Place; portals: Portal[] }) {
  const open = (v: Values) => {
    go("data/files", { ...placeQuery(place), export: v.text("export"), path: joinPath(v.exact("path")) });
    return Promise.resolve("");
  };
  return (
    <FormDialog title="Go to a path" submit="Go" onSubmit={open}>
      <Field label="Path" name="path" defaultValue={place.path} hint="A directory in the portal." />
      <Select label="Portal" name="export" options={portals.map((p) => p.name)} initial={place.portal.name} />
    </FormDialog>
  );
}
