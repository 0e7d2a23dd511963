// Package spoke implements fabric.FS as one node's view of one namespace. Rights under a lease keep it coherent with
// the hub, and the chunk cache and the journal make it as fast as a local disk. The rules are in docs/internals/coherence.md.
//
// This package checks who may do what, and composes the parts below internal, which package parts lists. Each part states its
// invariant, and docs/internals/spoke.md shows how they fit together.
//
// A front end's fabric.Portal is a portal, each caller's fabric.FS is a view, and an open fabric.File is a handle. A read begins in
// read.go. A write begins in write.go and an fsync in sync.go, and the comment of package internal/writeback follows both to the hub.
//
// The package declares the [Hub] it needs. A hub session implements it in the same process, and wire's client across a
// network.
package spoke
