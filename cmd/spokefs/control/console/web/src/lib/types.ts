// The types of the admin API, and the console's own names for some of them.
import type { PrefetchJob, RoleBinding } from "./api-types";

export type * from "./api-types";
export type { PrefetchEpochReport as Epoch, PrefetchJob as TrainingJob, PrefetchModelReport as Model } from "./api-types";

export interface Page<T> { items: T[]; next?: string }
export type Role = RoleBinding["role"];

/** What a job and each of its epochs count. */
export type Reads = Pick<PrefetchJob, "opens" | "hits" | "read_bytes" | "waited_ns">;
