// Package collect makes the garbage collector's decisions: which blobs are live, and what becomes of each pack. It is
// pure. fabric/hub/maintenance reads manifests, logs and deletes, and fabric/namespace enforces the safety rules.
//
// # Marking
//
// A [Marker] walks from the roots to the chunks and marks each blob, in a key-value view on disk. So memory does
// not grow with the number of blobs: it holds a stack of manifest nodes and a counter per pack. The children of each
// manifest node are stored too, so a later collection reads only new ones from the bucket. The marks are valid after any
// write, so several Markers can share them and a collection can go on after a restart.
package collect
