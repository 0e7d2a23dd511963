import { at, checkUnused, put } from "../../lib/api";
import { bytes, count } from "../../lib/format";
import { href } from "../../lib/router";
import { useMe } from "../../lib/session";
import type { Namespace } from "../../lib/types";
import { FormDialog, Opens } from "../../ui/dialog";
import { NameField, type Values } from "../../ui/form";
import { Card, Empty } from "../../ui/layout";
import { Table } from "../../ui/table";
import { type Inventory, openToAll } from "./inventory";
import { TenantSelect } from "./tenants";

export function Namespaces({ namespaces, spokes }: Inventory) {
  const create = useMe().canInTenant("admin") && <Opens primary dialog={<Create />}>Create a namespace</Opens>;
  const grantedTo = (n: Namespace) => spokes.filter((s) => !s.revoked && s.grants.some((g) => g.namespace === n.name)).map((s) => s.name);
  return (
    <Card title="Namespaces" note="A namespace is one tree of files, with its own snapshots and quotas." actions={create}>
      <Table rows={namespaces} rowKey={(n) => n.name} empty={<Empty title="There is no namespace yet" />} columns={[
        { title: "Name", cell: (n) => <a href={href("data", { namespace: n.name })}>{n.name}</a> },
        namespaces.some((n) => n.tenant) && { title: "Tenant", cell: (n) => n.tenant },
        { title: "Granted to", cell: (n) => grantedTo(n).join(", ") || <span class="muted">no spoke</span> },
        { title: "Size", kind: "number", cell: (n) => bytes(n.bytes), value: (n) => n.bytes },
        { title: "Entries", kind: "number", cell: (n) => count(n.files), value: (n) => n.files },
      ]} />
    </Card>
  );
}

function Create() {
  const create = async (v: Values) => {
    const name = v.text("name");
    await checkUnused(at`/namespaces/${name}`, `The namespace ${name}`);
    await checkUnused(at`/portals/${name}`, `A portal called ${name}`);
    await put(at`/namespaces/${name}`, undefined, { tenant: v.text("tenant") });
    await put(at`/portals/${name}`, { namespace: name });
    await put(at`/portals/${name}/access`, openToAll);
    return `Created the namespace ${name}. Spokes serve it once they are granted it.`;
  };
  return (
    <FormDialog title="Create a namespace" submit="Create" onSubmit={create}>
      <NameField />
      <TenantSelect />
      <p class="muted">It gets a portal of the same name, in whose top directory every user may create files.</p>
    </FormDialog>
  );
}
