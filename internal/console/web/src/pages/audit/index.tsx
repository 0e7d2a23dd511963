import { list } from "../../lib/api";
import { useQuery } from "../../lib/query";
import { useMe } from "../../lib/session";
import type { Namespace } from "../../lib/types";
import { Forbidden, Load, PageHeader } from "../../ui/layout";
import { AdminLog } from "./admin";

export function AuditPage() {
  const me = useMe();
  return (
    <>
      <PageHeader title="Audit" lead="Search and export the record of who did what." />
      {me.canSomewhere("admin") || me.canInTenant("admin") ? <Logs /> : <Forbidden>The audit logs need the role admin.</Forbidden>}
    </>
  );
}

function Logs() {
  const me = useMe();
  const namespaces = useQuery([], async () => (await list<Namespace>("/namespaces")).map((n) => n.name).filter((name) => me.can("admin", name)));
  return <Load query={namespaces}>{(names) => <AdminLog namespaces={names} />}</Load>;
}
