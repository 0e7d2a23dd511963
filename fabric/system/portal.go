package system

import (
	"net/netip"
	"path"
	"slices"
	"strconv"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// Portal is a subtree that spokes serve under one policy.
type Portal struct {
	Name      string
	Namespace string
	Path      string // of the subtree, absolute; "/" is the whole namespace
	ReadOnly  bool   `json:",omitempty"`
	Protocols []string
	// Clients are the networks that may mount it over NFS; empty: loopback only.
	Clients         []netip.Prefix `json:",omitempty"`
	NoRootSquash    bool           `json:",omitempty"`
	PrivilegedPorts bool           `json:",omitempty"`
	SquashUID       uint32         `json:",omitempty"`
	SquashGID       uint32         `json:",omitempty"`
	// As in fabric.Policy; durations in ns.
	DurableAtSpoke bool          `json:",omitempty"`
	HoldMax        time.Duration `json:",omitempty"`
	StaleOK        time.Duration `json:",omitempty"`
	SyncOnClose    bool          `json:",omitempty"`
	OrphanHold     time.Duration `json:",omitempty"`
	FailAfter      time.Duration `json:",omitempty"`
	Prefetch       string        `json:",omitempty"`
	Audit          bool          `json:",omitempty"`
	Delegations    bool          `json:",omitempty"`
	// Umask is in octal, such as "002". Empty leaves it to the clients.
	Umask string `json:",omitempty"`
	// Snapshot names the snapshot that is shown in place of the live tree. The hub sets SnapshotRoot, which is Path in that
	// snapshot, and SnapshotTaken, so that the portal never shows a later snapshot of the same name.
	Snapshot      string      `json:",omitempty"`
	SnapshotRoot  fabric.Ino  `json:",omitempty"`
	SnapshotTaken fabric.Time `json:",omitempty"`
}

// check validates p by itself.
func (p *Portal) check() fabric.Code {
	if !path.IsAbs(p.Path) || path.Clean(p.Path) != p.Path {
		return fabric.Invalid
	}
	return checkProtocols(p.Protocols)
}

func checkProtocols(all []string) fabric.Code {
	for _, proto := range all {
		if !slices.Contains(fabric.Protocols(), proto) {
			return fabric.Invalid
		}
	}
	return fabric.OK
}

// umask returns nil unless the portal has a valid umask, which takes nothing from a file's owner.
func (p *Portal) umask() *uint16 {
	mask, err := strconv.ParseUint(p.Umask, 8, 16)
	if err != nil || len(p.Umask) > 4 || mask > 0o077 {
		return nil
	}
	return new(uint16(mask))
}

// checkSnapshot refuses a portal whose snapshot is incompletely described, or that could be taken for a writable one.
func (p *Portal) checkSnapshot() Result {
	if p.Snapshot == "" && p.SnapshotRoot == 0 && p.SnapshotTaken == 0 {
		return Result{}
	}
	number := p.SnapshotRoot.Snapshot()
	if fabric.CheckName(p.Snapshot) != fabric.OK || number == 0 || number == fabric.SnapshotNames || p.SnapshotRoot.Live() == 0 {
		return fail(fabric.Invalid, "portal %q: a snapshot needs a valid name and a directory in it", p.Name)
	}
	if !p.ReadOnly || p.DurableAtSpoke {
		return fail(fabric.Invalid, "portal %q: a snapshot is read-only, so it cannot have durable=spoke or be written", p.Name)
	}
	return Result{}
}

// Policy returns the portal's policy in the form that front ends use.
func (p *Portal) Policy() fabric.Policy {
	return fabric.Policy{
		ReadOnly: p.ReadOnly, Protocols: p.Protocols, Clients: p.Clients,
		NoRootSquash: p.NoRootSquash, PrivilegedPorts: p.PrivilegedPorts, SquashUID: p.SquashUID, SquashGID: p.SquashGID,
		DurableAtSpoke: p.DurableAtSpoke, HoldMax: p.HoldMax, StaleOK: p.StaleOK, FailAfter: p.FailAfter,
		SyncOnClose: p.SyncOnClose, OrphanHold: p.OrphanHold, Prefetch: p.Prefetch, Audit: p.Audit, Umask: p.umask(),
		SnapshotRoot: p.SnapshotRoot, SnapshotTaken: p.SnapshotTaken, Delegations: p.Delegations,
	}
}
