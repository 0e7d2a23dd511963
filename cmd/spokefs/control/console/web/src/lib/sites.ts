import { at, list } from "./api";
import { visible } from "./format";
import type { Spoke } from "./types";

/** A connected node of a spoke. */
export interface SpokeNode {
  spoke: Spoke;
  node: string;
  /** SPOKE, or SPOKE/NODE and its machine if the spoke has several. */
  label: string;
  /** The start of the paths of its routes, which also take query. */
  path: string;
  query: { node: string };
}

const serves = (spoke: Spoke, namespace: string) => spoke.grants.some((g) => g.namespace === namespace) && !spoke.barred?.includes(namespace);

const onMachine = (machine?: string) => (machine ? ` on ${visible(machine)}` : "");

function nodesOf(spokes: Spoke[], namespace?: string): SpokeNode[] {
  return spokes
    .filter((spoke) => !spoke.revoked && (!namespace || serves(spoke, namespace)))
    .flatMap((spoke) =>
      spoke.nodes.map((node) => ({
        spoke,
        node,
        label: spoke.nodes.length > 1 ? `${spoke.name}/${node}${onMachine(spoke.machines?.[node])}` : spoke.name,
        path: at`/spokes/${spoke.name}`,
        query: { node },
      })),
    );
}

/** Lists the connected nodes, or those whose spoke may serve a namespace. */
export const listNodes = async (namespace?: string) => nodesOf(await list<Spoke>("/spokes"), namespace);
