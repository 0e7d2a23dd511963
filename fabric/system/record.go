package system

import (
	"net/netip"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// Limits of the system state.
const (
	MaxName       = 63 // bytes of the name of a namespace, portal or spoke
	MaxNamespaces = 256
	MaxPortals    = 4096
	MaxSpokes     = 4096
	MaxTokens     = 4096
	MaxKeys       = 4096
	MaxUses       = 100_000 // of one token
	MaxMembers    = 7       // current nodes of the hub
	maxRemoved    = 4096    // removed nodes that are remembered
)

// Names that no spoke can have. HomeSpoke is the spoke that runs beside each hub node, and HubRole stands for a hub
// node in a join token.
const (
	HomeSpoke = "home"
	HubRole   = "hub"
)

// Namespace is one namespace of the hub. Its Info.ReadOnly is never set here.
type Namespace struct {
	Info namespace.Info
	// First lists the nodes that start its Raft group. Any other node waits to be added, including one that lost its
	// disk and so has a new ID.
	First []Member `json:",omitempty"`
	// Generation is the number of namespaces that had been removed when this one was created. Apply sets it.
	Generation uint64 `json:",omitempty"`
}

// Member is a node of the hub. An ID is never used again.
type Member struct {
	ID      string
	Name    string
	Addr    string // where spokes reach it
	Cluster string // where the hub's other nodes reach it
	Removed bool   `json:",omitempty"`

	Speaks fabric.Versions `json:",omitzero"`
}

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
}

// check validates m by itself.
func (m *Member) check() fabric.Code {
	if len(m.ID) > 2*MaxName || len(m.Addr) > 255 || len(m.Cluster) > 255 {
		return fabric.NameTooLong
	}
	if m.ID == "" || m.Addr == "" || m.Cluster == "" || m.Removed {
		return fabric.Invalid
	}
	return checkName(m.Name)
}

// Grant gives a spoke access to a namespace.
type Grant struct {
	Namespace string
	ReadOnly  bool `json:",omitempty"`
	namespace.Limits
	// Protocols are those that the spoke may serve it with; empty means all.
	Protocols []string `json:",omitempty"`
}

// Shows reports whether the grant allows a protocol.
func (g *Grant) Shows(protocol string) bool {
	return len(g.Protocols) == 0 || slices.Contains(g.Protocols, protocol)
}

// Narrow returns a portal restricted to what the grant allows. ok is false if no protocol is left.
func (g *Grant) Narrow(p Portal) (_ Portal, ok bool) {
	p.ReadOnly = p.ReadOnly || g.ReadOnly
	if len(p.Protocols) == 0 {
		p.Protocols = g.Protocols
		return p, true
	}
	p.Protocols = slices.DeleteFunc(slices.Clone(p.Protocols), func(s string) bool { return !g.Shows(s) })
	return p, len(p.Protocols) > 0
}

// Spoke is a site that may join.
type Spoke struct {
	Name    string
	Grants  []Grant
	Revoked bool `json:",omitempty"`
}

// Token lets nodes join a spoke, Uses times before Expires. Hash is the SHA-256 of the token's secret, which is not
// stored.
type Token struct {
	Hash    [32]byte
	Spoke   string
	Expires fabric.Time
	Uses    int // remaining
}

// checkName checks the name of a namespace, portal or spoke. The rules are those of S3 bucket names, since portals are
// buckets.
func checkName(s string) fabric.Code {
	if len(s) > MaxName {
		return fabric.NameTooLong
	}
	if len(s) < 3 || strings.Trim(s, "abcdefghijklmnopqrstuvwxyz0123456789-") != "" || s[0] == '-' || s[len(s)-1] == '-' {
		return fabric.Invalid
	}
	return fabric.OK
}

// check validates p by itself.
func (p *Portal) check() fabric.Code {
	if c := checkName(p.Name); c != fabric.OK {
		return c
	}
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

// Policy returns the portal's policy in the form that front ends use.
func (p *Portal) Policy() fabric.Policy {
	return fabric.Policy{
		ReadOnly: p.ReadOnly, Protocols: p.Protocols, Clients: p.Clients,
		NoRootSquash: p.NoRootSquash, PrivilegedPorts: p.PrivilegedPorts, SquashUID: p.SquashUID, SquashGID: p.SquashGID,
		DurableAtSpoke: p.DurableAtSpoke, HoldMax: p.HoldMax, StaleOK: p.StaleOK, FailAfter: p.FailAfter,
		SyncOnClose: p.SyncOnClose, OrphanHold: p.OrphanHold, Prefetch: p.Prefetch,
	}
}

// Granted returns the grant of a spoke for a namespace.
func (s *Spoke) Granted(ns string) (Grant, bool) {
	for _, g := range s.Grants {
		if g.Namespace == ns && !s.Revoked {
			return g, true
		}
	}
	return Grant{}, false
}
