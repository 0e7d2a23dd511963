// Package rights decides who may cache what. It has two pure state machines: [Table] in the hub's leader, and [Cache]
// in each spoke node. Neither reads a clock, sends or waits. Events and the time go in, and effects come out for
// fabric/hub and fabric/spoke to carry out. All durations are in lease.go, and the rules are in
// docs/internals/coherence.md.
//
// The rights are R (use an inode's cached attributes, xattrs, link target and content root), D (use a directory's
// cached attributes, entries and absences) and W (change a file or a directory locally and exclusively).
//
// # Invariants
//
//   - Two nodes never use conflicting rights at the same instant, whichever messages are lost, late or repeated, as
//     long as clocks run within one part in a thousand of real time.
//   - Handling a recall never acquires a right.
package rights
