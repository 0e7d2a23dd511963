export type { Residency, ResidencyEffect as Effect, ResidencyNode, ResidencyRule as Rule, ResidencySite, LabelValues as Selector } from "../../lib/types";

export const labelNames = ["region", "country", "provider"] as const;
