// Code generated from cmd/spokefs/control/portalopts by 'make generate'. DO NOT EDIT.

package system

import (
	"net/netip"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// Portal is a subtree that spokes serve under one policy.
type Portal struct {
	// Name is also the name of its S3 bucket.
	Name string
	// Namespace has the subtree.
	Namespace string
	// Path is the absolute path of the subtree. "/", the default, is the whole namespace.
	Path string
	// ReadOnly allows no changes.
	ReadOnly bool `json:",omitempty"`
	// Protocols lists the protocols that serve the portal: nfs, fuse, s3, smb, sftp, ftp, http. Empty means all.
	Protocols []string
	// Clients are the networks that may use the portal over NFS. Empty means loopback only.
	Clients []netip.Prefix `json:",omitempty"`
	// NoRootSquash lets uid 0 of NFS clients be root.
	NoRootSquash bool `json:",omitempty"`
	// PrivilegedPorts admits NFS calls only from source ports below 1024, which only a client's root can use.
	PrivilegedPorts bool `json:",omitempty"`
	// SquashUID is the user of a squashed caller; 0 means 65534.
	SquashUID uint32 `json:",omitempty"`
	// SquashGID is the group of a squashed caller; 0 means 65534.
	SquashGID uint32 `json:",omitempty"`
	// DurableAtSpoke lets Sync return once the changes are in the node's journal, without waiting for the hub.
	DurableAtSpoke bool `json:",omitempty"`
	// HoldMax is how long other sites are kept from a file that is durable only at a partitioned node; 0 means until it
	// returns.
	HoldMax time.Duration `json:",omitempty"`
	// StaleOK is how long after the end of the lease cached data may still be read.
	StaleOK time.Duration `json:",omitempty"`
	// SyncOnClose makes a FUSE close of a file that is open for writing wait like Sync and report its error.
	SyncOnClose bool `json:",omitempty"`
	// OrphanHold is how long NFS keeps a file open after a READ, so that readers can continue if it is unlinked. If it is
	// 0, they get Stale.
	OrphanHold time.Duration `json:",omitempty"`
	// FailAfter is how long after the end of the lease calls keep waiting for the hub before they return Unavailable. If it
	// is 0, Cred.FailAfter applies.
	FailAfter time.Duration `json:",omitempty"`
	// Prefetch is the prefetch mode: off, frugal, balanced or eager. Empty leaves it to the node.
	Prefetch string `json:",omitempty"`
	// Audit records who opens, changes, deletes or is refused which path. A change of it also applies to portals in use.
	Audit bool `json:",omitempty"`
	// Delegations lets NFS 4 clients have read delegations of live files, unless the node gives none at all.
	Delegations bool `json:",omitempty"`
	// Umask replaces the clients' umask, if it is set (see Policy.NewMode). As text it is octal, such as 002.
	Umask string `json:",omitempty"`
	// Snapshot names the snapshot that is shown, read-only, in place of the live tree.
	Snapshot string `json:",omitempty"`
	// SnapshotRoot is the directory in a snapshot that the portal shows, or 0 for the live tree. The hub sets it. Once the
	// snapshot is removed, calls return Stale.
	SnapshotRoot fabric.Ino `json:",omitempty"`
	// SnapshotTaken tells that snapshot from a later one with the same name or number. The hub sets it.
	SnapshotTaken fabric.Time `json:",omitempty"`
}

// Policy returns the portal's policy in the form that front ends use.
func (p *Portal) Policy() fabric.Policy {
	return fabric.Policy{
		Namespace:       p.Namespace,
		ReadOnly:        p.ReadOnly,
		Protocols:       p.Protocols,
		Clients:         p.Clients,
		NoRootSquash:    p.NoRootSquash,
		PrivilegedPorts: p.PrivilegedPorts,
		SquashUID:       p.SquashUID,
		SquashGID:       p.SquashGID,
		DurableAtSpoke:  p.DurableAtSpoke,
		HoldMax:         p.HoldMax,
		StaleOK:         p.StaleOK,
		SyncOnClose:     p.SyncOnClose,
		OrphanHold:      p.OrphanHold,
		FailAfter:       p.FailAfter,
		Prefetch:        p.Prefetch,
		Audit:           p.Audit,
		Delegations:     p.Delegations,
		Umask:           p.umask(),
		SnapshotRoot:    p.SnapshotRoot,
		SnapshotTaken:   p.SnapshotTaken,
	}
}
