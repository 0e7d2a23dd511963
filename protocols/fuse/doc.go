// Package fuse mounts a portal in the local kernel. Each operation is a short translation to fabric.FS. Node IDs are
// inode numbers, so there is no table of paths.
//
// # What the kernel caches
//
//   - Attributes, for as long as Attr.Fresh says, which ends with the lease.
//   - Pages of files that are open for reading. The mount is an Observer, and drops them on a recall or a change by
//     another front end. Writers bypass the page cache wherever the kernel can still map their files (pages.go).
//   - Names, on read-only portals only (entry.go). Elsewhere, invalidating a name could deadlock with a request that
//     changes its directory.
//
// A mount of a read-only portal can also leave opens to the kernel (noopen.go), or let it read copies of large files
// directly (passthrough.go).
//
// # Restarts
//
// A kept mount outlives its process (kept.go). The next process reopens the open files from a table in shared memory
// (reopen.go), once the last one has finished its requests (handover.go).
//
// # Requests and signals
//
// go-fuse runs a goroutine per request. Notifications to the kernel are sent with no lock held, and never from a
// request. A fatal signal to the caller ends a request at once. A handled signal ends it only if it changes nothing
// and the node's lease has lapsed (Config.Grace).
//
// # Locks and close
//
// On a read-write portal, flock and fcntl locks are kept by the hub and bind all sites. On a read-only portal the
// kernel keeps them, for this mount only.
//
// A close frees the process's fcntl locks, and waits while the writer is too far ahead of the hub (FLUSH). Under
// Policy.SyncOnClose it waits as fsync does. The last close frees flock locks, and does not wait for that (RELEASE).
package fuse
