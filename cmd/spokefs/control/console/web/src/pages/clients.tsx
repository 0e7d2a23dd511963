import { useAnswers } from "../lib/answers";
import { list, post } from "../lib/api";
import { bytes, count } from "../lib/format";
import { useMe } from "../lib/session";
import { listNodes, type SpokeNode } from "../lib/sites";
import type { NFSClient } from "../lib/types";
import { Confirm } from "../ui/dialog";
import { Card, Empty, Failures, Forbidden, Load, Name, PageHeader } from "../ui/layout";
import { Table } from "../ui/table";

interface Row extends NFSClient { at: SpokeNode }

export function ClientsPage() {
  return (
    <>
      <PageHeader title="NFS clients" lead="Which node serves each client, and what the client holds there." />
      {useMe().can("viewer") ? <Clients /> : <Forbidden>This page needs the role viewer in the whole hub.</Forbidden>}
    </>
  );
}

function Clients() {
  const mayEnd = useMe().can("operator");
  const clients = useAnswers([], listNodes, (n) => list<NFSClient>(`${n.path}/nfs-clients`, n.query), 5000);
  const rowsOf = ([at, all]: [SpokeNode, NFSClient[]]) => all.map((client): Row => ({ ...client, at }));
  return (
    <Load query={clients}>
      {({ answers, failures }) => (
        <Card title="All clients" note="The counts begin when a client comes to its node.">
          <Failures failures={failures} />
          <Table rows={answers.flatMap(rowsOf)} rowKey={(r) => `${r.at.label} ${r.address} ${r.name ?? ""}`} empty={<Empty title="No spoke has an NFS client" />} columns={[
            { title: "Address", cell: (r) => <Name>{r.address}</Name> },
            { title: "Name", cell: (r) => <Name>{r.name ?? "–"}</Name> },
            { title: "Node", cell: (r) => <Name>{r.at.label}</Name> },
            { title: "Version", cell: (r) => r.version },
            { title: "Calls", kind: "number", cell: (r) => count(r.calls), value: (r) => r.calls },
            { title: "Read", kind: "number", cell: (r) => bytes(r.read_bytes), value: (r) => r.read_bytes },
            { title: "Written", kind: "number", cell: (r) => bytes(r.written_bytes), value: (r) => r.written_bytes },
            { title: "Opens", kind: "number", cell: (r) => count(r.opens), value: (r) => r.opens },
            { title: "Locks", kind: "number", cell: (r) => count(r.locks), value: (r) => r.locks },
            { title: "Actions", kind: "actions", cell: (r) => mayEnd && <End {...r} /> },
          ]} />
        </Card>
      )}
    </Load>
  );
}

function End({ at, address, name }: Row) {
  const end = async () => {
    await post(`${at.path}/nfs-clients/end`, { address, name }, at.query);
    return `Ended client ${address}.`;
  };
  return (
    <Confirm verb="End" about={`client ${address}`} run={end}>
      {name ? "The client loses" : "Each client at this address loses"} its opens and locks, and others can take those locks. It can connect again.
    </Confirm>
  );
}
