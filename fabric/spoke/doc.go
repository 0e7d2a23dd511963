// Package spoke implements fabric.FS as one node's view of one namespace. Rights under a lease keep it coherent with
// the hub, and the chunk cache and the journal make it as fast as a local disk. The rules are in
// docs/internals/coherence.md.
//
// Each path starts in the file named after it: read.go, write.go, create.go, lookup.go, list.go, flush.go, sync.go and
// recall.go. command.go sends changes to the hub, deferred.go and opqueue.go make them without waiting for it, writeorder.go
// keeps them behind the content that they follow, and recovery.go replays the journal after a restart.
//
// spoke.go lists the parts of a Spoke, and state.go has what they share. Spoke.mu guards the session, the metadata cache,
// the commands in flight and the queue of deferred ops. Methods of those types assume that it is held. Other methods that
// need it end in Locked.
//
// The package declares the [Hub] it needs. A hub session implements it in the same process, and wire's client across a
// network.
package spoke
