// Package namespace is the replicated state machine of one namespace: inodes, directory entries, sessions, W rights,
// locks, pins, quotas, snapshots and the index of packs. It is pure: [Apply] takes a view of ordered keys and a
// committed [Command], and returns the same [Result] on every replica, without clocks, randomness or map order.
// fabric/rights decides who may cache what while a command waits. Apply checks what must hold regardless of what any
// node believed.
//
// optable.go has one row for each op. The op's type, encoding and effect are in the file of its feature.
// retired.go has the rules for commands that only old logs hold.
//
// # Invariants
//   - A command of an expired or unknown epoch changes nothing, and a repeated command has one effect.
//   - An inode's link count is the number of its entries (for a directory, 2 plus its subdirectories).
//   - A directory has one parent, and its ancestors end at the root.
//   - A manifest node is indexed only if all its children are, and a root is published only if it is indexed.
//   - An inode without a name is pinned by a session, and is freed with its last pin.
package namespace
