// Package cache keeps chunks and manifest nodes, uncompressed, on local disks. Everything in it can be
// fetched again, so nothing is synced. Dirty data is never here; it is in cache/journal.
//
// A [Pool] is the disk space of one node: one size limit, one index and one eviction policy
// (cache/evict) for all namespaces, or one policy for each [Tenant]. A [Store] is one namespace's view of a Pool, and fetches what is
// missing.
//
// # On disk
//
// Blobs are appended to segment files. Beside each segment, a table lists its records and their
// evictions, so a restart reads only the tables (docs/internals/formats/cache.md). Eviction is per blob: it
// punches a hole in the segment. Segments that have become sparse are compacted, which bounds the
// number of files and is the only way to free space on a file system without hole punching.
// The data of a segment can also lie in a [Copy], which a kernel reads as a whole file, or in a file of the
// journal (adopt.go).
//
// # In memory
//
// A chunk that will probably be read only once waits in memory and is never written (admit.go, memory.go). While the disks
// are slow, other chunks wait there too, and are written in the background or dropped (spill.go). A chunk for which the
// memory has no room goes to a disk.
//
// # What is handed out
//
// A blob is verified against its name when it comes in. The index holds only a hash of that name, so
// every read compares the full name in the record's head and checks each 16 KiB block against its
// CRC32C. A bad blob is dropped, counted and fetched again. A missing blob is fetched once however
// many readers wait for it, and a reader that gives up does not cancel the fetch.
//
// # Disks that do not answer
//
// No caller waits long for a write (stall.go). While one is overdue, new blobs go to the other disks, and reads of that
// disk have a time limit too. Other reads have none, because it would cost each of them a copy.
//
// # Peers
//
// A store with a [Site] asks each missing blob of the node that owns it, and fetches its own share for the others
// (site.go). Copies of other nodes' blobs that reach the disk are evicted first, unless they are read again.
//
// # Locks
//
// Pool.mu guards all state of the pool and its stores, and is never held across I/O. Offsets in a
// segment are never reused, so a reader that races with an eviction sees a checksum mismatch, finds
// that the blob has left the index, and treats the read as a miss.
package cache
