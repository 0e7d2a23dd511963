package system

import (
	"strings"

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

	Tenant string `json:",omitempty"`
	Bytes  int64  `json:",omitempty"` // the part of the tenant's limit that it has, as in Allotment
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
