// Package consensus implements hub.Log with hashicorp/raft and raft-wal. It puts the commands of one group into one
// durable order and passes them to a [Machine], without knowing what they mean.
//
// # Entries
//
// Commands that are proposed at about the same time are coalesced into one Raft entry (docs/internals/formats/raft-entry.md), so
// that one fsync serves many. A barrier joins that queue without a command, and returns once an entry that was proposed
// after the call has been applied here. Raft's leader lease and VerifyLeader are never used, because neither proves
// leadership.
//
// # Durability
//
// The Raft log is the machine's write-ahead log. A snapshot is a checkpoint of the machine's store, and Raft's snapshot
// file holds only its name. The machine is flushed before Raft truncates its log. A failed write or fsync of the log
// calls Deps.Fatal, which must not return.
//
// # Goroutines and locks
//
// New starts Raft's goroutines and one proposer, and Close ends them. Log.mu guards only the leadership state and is
// never held across I/O.
package consensus
