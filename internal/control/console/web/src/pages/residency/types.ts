import type { Labels } from "../../lib/types";

export const labelNames = ["region", "country", "provider"] as const;

export type Selector = Partial<Record<keyof Labels, string[]>>;
export interface Rule { allow?: Selector; deny?: Selector; hub_only?: boolean }

export interface ResidencyNode {
  node: string;
  state: string;
  purged?: string;
  encrypted?: boolean;
  unpublished_files?: number;
  unpublished_bytes?: number;
  problem?: string;
}

export interface ResidencySite {
  spoke: string;
  labels: Labels;
  state: string;
  reason?: string;
  first?: string;
  barred?: string;
  purged?: string;
  before_records?: boolean;
  discard?: boolean;
  nodes: ResidencyNode[] | null;
}

export interface Residency { namespace: string; rule?: Rule; rule_set?: string; recorded_since?: string; sites: ResidencySite[] | null }

interface NamespaceAtSpoke { namespace: string; spoke: string; reason?: string }

/** What a change of a rule or of labels would do. */
export interface Effect { barred?: NamespaceAtSpoke[]; admitted?: NamespaceAtSpoke[]; warnings?: string[] }
