// Package nfs serves portals over NFS 3, 4.1 and 4.2, with MOUNT v3 on the same port and a portmap v2 and rpcbind
// server on another. It translates calls to fabric.FS. For version 3 it keeps no file
// state but locks and a bounded set of open fabric.Files, so that a stream of WRITEs is one open file.
//
// It has no version 4.0, no pNFS, no RPCSEC_GSS, and no UDP except for portmap and the status monitor.
//
// # Version 4
//
// The files v4_*.go run the operations that v4_ops.go lists. Package state4 decides about clients, sessions, opens and
// delegations, and clientState holds the files and connections behind them.
//
// # Locks
//
// nlm.go and nsm.go speak the protocols of the lock manager and the status monitor, on the NFS port. Package lockmgr
// keeps their state and the locks of version 4, and takes the locks at the hub.
//
// # Requests
//
// One goroutine per connection reads records; each call runs on a goroutine of its own, at most
// Config.Outstanding per connection, and replies go out in any order under the connection's write
// lock. That lock is the only one held across I/O. A call that waits for longer than Config.Stuck
// is answered with JUKEBOX, and the client retries. Records and READ data over 8 KiB wait for a share of
// one budget (Config.Memory).
//
// Input is checked against the limits of Config before memory is allocated for it, and every length against the
// size of its record.
//
// # Trust
//
// The identity in AUTH_SYS is believed. A portal's policy names the networks that may connect, and root is
// squashed unless the policy says otherwise. Each call is checked, not only MNT.
package nfs
