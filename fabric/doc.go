// Package fabric defines the types that all of spokefs shares: inode numbers, attributes, callers, error codes, and the
// interfaces between the front ends and the file system.
//
// A front end (NFS, FUSE, S3) is given a set of [Portals]. A [Portal] is one exported subtree under one [Policy], and
// [Portal.As] turns it into an [FS] for one caller. Front ends use only those and the [File] that FS.Open returns.
// fabric/spoke is the real implementation. fabric/memfs is the smallest correct one, which tests compare against, and
// fabric/fstest is the suite that both pass.
//
// The package imports nothing from the project and has no goroutines, clocks or locks.
//
// # Rules for every FS
//
//   - A call that starts after another has returned sees its effect, at any site and over any protocol.
//   - A call that fails changes nothing, except that the outcome of Unknown and Fenced is open.
//   - Names are byte strings of 1 to MaxName bytes without '/' or NUL, and are never normalized. Only Lookup accepts
//     "." and "..".
//   - Times are wall-clock nanoseconds, and coherence never depends on them. It depends on change attributes, epochs
//     and CLOCK_BOOTTIME ([Instant]).
package fabric
