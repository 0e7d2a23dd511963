import { list } from "../../lib/api";
import { useQuery } from "../../lib/query";
import { href, route } from "../../lib/router";
import { useMe } from "../../lib/session";
import type { Namespace, Portal } from "../../lib/types";
import { Empty, Forbidden, Load, Notice, PageHeader, Tabs } from "../../ui/layout";
import { AccessLog } from "./access";
import { AdminLog } from "./admin";

export function AuditPage() {
  return (
    <>
      <PageHeader title="Audit" lead="Search and export the record of who did what." />
      {useMe().canSomewhere("admin") ? <Logs /> : <Forbidden>The audit logs need the role admin.</Forbidden>}
    </>
  );
}

function Logs() {
  const me = useMe();
  const tab = route.use().tab === "access" ? "access" : "admin";
  const all = useQuery([], () => Promise.all([list<Namespace>("/namespaces"), list<Portal>("/portals")]));
  return (
    <>
      <Tabs page="audit" tabs={[["admin", "Administration"], ["access", "File access"]]} current={tab} />
      <Load query={all}>
        {([namespaces, portals]) => {
          const own = namespaces.map((n) => n.name).filter((name) => me.can("admin", name));
          if (tab === "admin") return <AdminLog namespaces={own} />;
          if (own.length === 0) return <Empty title="There is no namespace yet" />;
          return (
            <>
              {!portals.some((p) => p.audit) && <Notice><span>No portal records who uses its files. <a href={href("setup/exports")}>Change a portal</a> to turn that on.</span></Notice>}
              <AccessLog namespaces={own} />
            </>
          );
        }}
      </Load>
    </>
  );
}
