// Package fuse shows a portal as a file system of the local kernel. Each operation is a short
// translation to fabric.FS; node ids are inode numbers, so there is no table of paths.
//
// # What the kernel caches
//
// Attributes for as long as Attr.Fresh says, which ends with the lease. Pages of files opened for
// reading, dropped by recalls and by other front ends' changes (the mount is an Observer); files
// opened for writing bypass the page cache where the kernel can still map them (pages.go).
// Names not at all on read-write portals, where a
// notification about a name can wait for a request that waits for it (A14); on read-only ones as
// long as attributes, those of directories for a moment (entry.go).
//
// # Locks and goroutines
//
// go-fuse runs a goroutine per request. A notification to the kernel is sent with no lock held and
// never from a request. A fatal signal to the caller ends a request at once. A handled one ends it
// only if it changes nothing and the node is cut off from its hub (Config.Grace).
//
// flock and fcntl locks on a read-write portal are the hub's, and reach all sites; on a read-only one
// they are the kernel's own, for this mount alone.
//
// A close frees fcntl locks (FLUSH), starts the flush and does not wait for it: that, and the end of
// flock locks, comes with RELEASE. Under Policy.SyncOnClose it waits as fsync does.
package fuse
