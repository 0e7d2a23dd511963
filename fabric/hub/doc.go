// Package hub serves one namespace at its leader: sessions, rights, commands, lookups and chunks. It decides little
// itself. rights.Table decides who may cache what, and namespace.Apply what a command does. The network server is
// fabric/wire, the log is fabric/hub/consensus, and garbage collection is fabric/hub/maintenance. The rules are in
// docs/internals/coherence.md.
//
// # Requests
//
// A read (Acquire, Lookup, List) gets its rights from the table, waits for a barrier that began after the request, and
// only then reads the committed state. Any later change recalls those rights.
//
// A change (Apply) records intents on the inodes that it touches. The table recalls other nodes' rights on them, and
// the command is proposed when the table lets it proceed. Changes in one directory are not serialized.
//
// # The way of a publish
//
// A publish has no call of its own. It is the op namespace.Publish in a command, and takes the way of every change (change.go).
//
//  1. The file's blobs come first, through [Session.Blobs] or [Namespace.Replica]. Package pack stores them in the bucket and logs
//     them through [Index], which pins them for the session. A blob that the hub already has is pinned when the spoke asks about it.
//  2. [Session.Apply] admits the command, and waits for the earlier commands of its slot.
//  3. attempt records the command's intents, and waits for the recalls. A publish under W needs none.
//  4. group.Commit proposes the command to consensus.Log. Once Raft has committed it, each hub node passes it to state.Machine,
//     which runs namespace.Apply on the records in Pebble. hubnode/internal/datadir connects those two.
//  5. namespace.Apply checks the session's W or the base version, and the pin, and gives the file its new content (publish in
//     namespace/content.go). If it refuses, the op's result has the code, and the call has no error.
//  6. finishCommand tells the table, which removes the intents. Apply returns the result, with the file's new attributes.
//
// Nothing tells other nodes of the publish, because their rights on the file were recalled before it. Their next read calls
// [Session.Acquire], which recalls the writer's W and returns the inode with the new root.
//
// The spoke's half is in the comment of package fabric/spoke/internal/writeback.
//
// # Invariants
//
//   - A reply that depends on leadership is sent only after a barrier or proposal of the same term. A new term fails
//     all waiters with Unavailable.
//   - W is logged before a node hears of it, and its return is logged before another node may proceed.
//   - A command that raced with a change of its names never returns to the node. It starts over with new intents.
//
// # Goroutines and locks
//
// [Namespace.Run] owns all goroutines: leadership and ticks, barriers, upkeep, the importer, and runEffects, which logs
// what the table asks for. Requests run on their callers' goroutines. Namespace.mu guards the table and everything that
// receives its effects, and is never held across I/O. Methods that need it end in Locked.
package hub
