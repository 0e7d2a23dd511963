// Code generated from cmd/spokefs/control/portalopts by 'make generate'. DO NOT EDIT.

package api

import (
	"net/netip"
	"time"
)

// Portal is a subtree of a namespace that spokes export.
type Portal struct {
	// Name is also the name of its S3 bucket.
	Name string `json:"name"`
	// Namespace has the subtree.
	Namespace string `json:"namespace"`
	// Path is the absolute path of the subtree. "/", the default, is the whole namespace.
	Path string `json:"path"`
	// ReadOnly allows no changes.
	ReadOnly bool `json:"read_only,omitempty"`
	// Protocols lists the protocols that serve the portal: nfs, fuse, s3, smb, sftp, ftp, http. Empty means all.
	Protocols []string `json:"protocols,omitempty"`
	// Clients are the networks that may use the portal over NFS. Empty means loopback only.
	Clients []netip.Prefix `json:"clients,omitempty"`
	// NoRootSquash lets uid 0 of NFS clients be root.
	NoRootSquash bool `json:"no_root_squash,omitempty"`
	// PrivilegedPorts admits NFS calls only from source ports below 1024, which only a client's root can use.
	PrivilegedPorts bool `json:"privileged_ports,omitempty"`
	// SquashUID is the user of a squashed caller; 0 means 65534.
	SquashUID uint32 `json:"squash_uid,omitempty"`
	// SquashGID is the group of a squashed caller; 0 means 65534.
	SquashGID uint32 `json:"squash_gid,omitempty"`
	// Durable is "hub", the default, or "spoke", which lets Sync return once the changes are in the node's journal, without
	// waiting for the hub.
	Durable string `json:"durable"`
	// HoldMax is how long other sites are kept from a file that is durable only at a partitioned node; 0 means until it
	// returns.
	HoldMax time.Duration `json:"hold_max_ns,omitempty"`
	// StaleOK is how long after the end of the lease cached data may still be read.
	StaleOK time.Duration `json:"stale_ok_ns,omitempty"`
	// SyncOnClose makes a FUSE close of a file that is open for writing wait like Sync and report its error.
	SyncOnClose bool `json:"sync_on_close,omitempty"`
	// OrphanHold is how long NFS keeps a file open after a READ, so that readers can continue if it is unlinked. If it is
	// 0, they get Stale.
	OrphanHold time.Duration `json:"orphan_hold_ns,omitempty"`
	// FailAfter is how long after the end of the lease calls keep waiting for the hub before they return Unavailable. If it
	// is 0, Cred.FailAfter applies.
	FailAfter time.Duration `json:"fail_after_ns,omitempty"`
	// Prefetch is the prefetch mode: off, frugal, balanced or eager. Empty leaves it to the node.
	Prefetch string `json:"prefetch,omitempty"`
	// Audit records who opens, changes, deletes or is refused which path. A change of it also applies to portals in use.
	Audit bool `json:"audit,omitempty"`
	// Delegations lets NFS 4 clients have read delegations of live files, unless the node gives none at all.
	Delegations bool `json:"delegations,omitempty"`
	// Umask replaces the clients' umask, if it is set (see Policy.NewMode). As text it is octal, such as 002.
	Umask string `json:"umask,omitempty"`
	// Snapshot names the snapshot that is shown, read-only, in place of the live tree.
	Snapshot string `json:"snapshot,omitempty"`
}
