// Code generated from cmd/spokefs/control/portalopts by 'make generate'. DO NOT EDIT.

package fabric

import (
	"net/netip"
	"time"
)

// Policy is what a portal allows its clients. Front ends enforce Clients and squashing, and the FS enforces ReadOnly.
type Policy struct {
	// Namespace has the subtree.
	Namespace string
	// ReadOnly allows no changes.
	ReadOnly bool
	// Protocols lists the protocols that serve the portal: nfs, fuse, s3, smb, sftp, ftp, http. Empty means all.
	Protocols []string
	// Clients are the networks that may use the portal over NFS. Empty means loopback only.
	Clients []netip.Prefix
	// NoRootSquash lets uid 0 of NFS clients be root.
	NoRootSquash bool
	// PrivilegedPorts admits NFS calls only from source ports below 1024, which only a client's root can use.
	PrivilegedPorts bool
	// SquashUID is the user of a squashed caller; 0 means 65534.
	SquashUID uint32
	// SquashGID is the group of a squashed caller; 0 means 65534.
	SquashGID uint32
	// DurableAtSpoke lets Sync return once the changes are in the node's journal, without waiting for the hub.
	DurableAtSpoke bool
	// HoldMax is how long other sites are kept from a file that is durable only at a partitioned node; 0 means until it
	// returns.
	HoldMax time.Duration
	// StaleOK is how long after the end of the lease cached data may still be read.
	StaleOK time.Duration
	// SyncOnClose makes a FUSE close of a file that is open for writing wait like Sync and report its error.
	SyncOnClose bool
	// OrphanHold is how long NFS keeps a file open after a READ, so that readers can continue if it is unlinked. If it is
	// 0, they get Stale.
	OrphanHold time.Duration
	// FailAfter is how long after the end of the lease calls keep waiting for the hub before they return Unavailable. If it
	// is 0, Cred.FailAfter applies.
	FailAfter time.Duration
	// Prefetch is the prefetch mode: off, frugal, balanced or eager. Empty leaves it to the node.
	Prefetch string
	// Audit records who opens, changes, deletes or is refused which path. A change of it also applies to portals in use.
	Audit bool
	// Delegations lets NFS 4 clients have read delegations of live files, unless the node gives none at all.
	Delegations bool
	// Umask replaces the clients' umask, if it is set (see Policy.NewMode). As text it is octal, such as 002.
	Umask *uint16
	// SnapshotRoot is the directory in a snapshot that the portal shows, or 0 for the live tree. The hub sets it. Once the
	// snapshot is removed, calls return Stale.
	SnapshotRoot Ino
	// SnapshotTaken tells that snapshot from a later one with the same name or number. The hub sets it.
	SnapshotTaken Time
	// Tenant owns the portal's namespace. Only its users and S3 keys reach the portal; if it is empty, only those without
	// one.
	Tenant string
}
