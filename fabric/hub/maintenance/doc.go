// Package maintenance looks after a namespace's packs in the bucket. A [Collector] collects garbage and compacts
// (mark.go, collect.go, compact.go, reap.go), moves inline data into packs (drain.go), verifies packs (scrub.go, check.go) and
// repairs damaged ones (heal.go).
//
// It needs only the namespace's log, state and bucket, not its sessions or rights. fabric/hub/collect makes the
// decisions. See "Pins and garbage collection" in docs/internals/coherence.md.
package maintenance
