import { at, checkUnused, list, put } from "../../lib/api";
import { bytes } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { useMe } from "../../lib/session";
import type { Tenant } from "../../lib/types";
import { FormDialog, Opens } from "../../ui/dialog";
import { Field, NameField, Select, SizeField, type Values } from "../../ui/form";
import { Card, Empty, Load } from "../../ui/layout";
import { Table } from "../../ui/table";

export function Tenants() {
  const add = useMe().can("admin") && <Opens primary dialog={<AddTenant />}>Add a tenant</Opens>;
  const tenants = useQuery([], () => list<Tenant>("/tenants"));
  return (
    <Card title="Tenants" note="A tenant owns namespaces, users and keys. Its admins see nothing of other tenants." actions={add}>
      <Load query={tenants}>
        {(all) => (
          <Table rows={all} rowKey={(t) => t.name} empty={<Empty title="There is no tenant" />} columns={[
            { title: "Name", cell: (t) => <strong>{t.name}</strong> },
            { title: "Namespaces", cell: (t) => t.namespaces?.join(", ") || <span class="muted">none</span> },
            { title: "Size", kind: "number", cell: (t) => bytes(t.bytes ?? 0) + (t.max_bytes ? ` of ${bytes(t.max_bytes)}` : ""),
              value: (t) => t.bytes },
            { title: "Weight", kind: "number", cell: (t) => t.weight ?? 100 },
          ]} />
        )}
      </Load>
    </Card>
  );
}

function AddTenant() {
  const add = async (v: Values) => {
    const name = v.text("name");
    await checkUnused(at`/tenants/${name}`, `The tenant ${name}`);
    await put(at`/tenants/${name}`, { max_bytes: v.size(), weight: v.number("weight") });
    return `Added the tenant ${name}. Give it an admin under Users.`;
  };
  return (
    <FormDialog title="Add a tenant" submit="Add" onSubmit={add}>
      <NameField />
      <SizeField hint="Of all its namespaces together." />
      <Field label="Weight" name="weight" type="number" min="1" required defaultValue="100" hint="Tenants share a spoke's cache and link in proportion to their weights." />
    </FormDialog>
  );
}

/** Lets an admin of the hub choose the owner of something new, if the hub has tenants. */
export function TenantSelect({ onChange }: { onChange?: (tenant: string) => void }) {
  const me = useMe();
  const { data } = useQuery([], async () => (me.can("admin") ? list<Tenant>("/tenants") : []));
  return data?.length ? <Select label="Tenant" name="tenant" options={[["", "None"], ...data.map((t) => t.name)]} onChange={onChange} /> : null;
}
