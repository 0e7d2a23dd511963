// Package sick tests the table of docs/internals/recovery.md#when-one-part-fails with whole nodes in simulated time. It is tests only.
//
// Each cell makes one part sick for a while, and tries every kind of work meanwhile. Only the work that the cell names may
// stop, and the status must have the cell's finding. Then the part is healed. All work must go on without a restart, the
// findings must end, and fsck must be clean.
//
// SPOKEFS_LOG shows what the nodes log.
package sick
