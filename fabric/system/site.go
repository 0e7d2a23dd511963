package system

// Site is what a hub tells a spoke to serve (docs/internals/protocols/wire.md).
type Site struct {
	Version int      `json:"version"`
	Level   uint32   `json:"level"` // the cluster version
	Grants  []Grant  `json:"grants"`
	Portals []Portal `json:"portals"`
	Keys    []Key    `json:"keys"`
	// Raise is nil at the hub's newest cluster version.
	Raise *PendingRaise `json:"raise,omitempty"`
	// SnapshotPortals are not among Portals on the wire. A spoke adds them.
	SnapshotPortals []Portal `json:"snapshot_portals,omitempty"`
	// NarrowedKeys are not among Keys. Key.Narrowed says which they are.
	NarrowedKeys []Key `json:"narrowed_keys,omitempty"`
	// Users may sign in to SMB, SFTP, FTP and HTTP.
	Users []FileUser `json:"users,omitempty"`
	SiteTenants
	// Hubs are the addresses of the hub's nodes; empty if the hub has only the node that answers.
	Hubs []string `json:"hubs,omitempty"`
	// Standby is the address of the hub's standby. Proof is that of the hub's own promotion, if it was one.
	Standby string `json:"standby,omitempty"`
	Proof   string `json:"proof,omitempty"`
	// Generations has the Namespace.Generation of each granted namespace, unless that is 0.
	Generations map[string]uint64 `json:"generations,omitempty"`
	// Removed has the IDs of the namespaces that were removed most recently.
	Removed []uint64 `json:"removed,omitempty"`
	// DirectOffered has the namespaces whose grants could have direct reads and writes, and have neither.
	DirectOffered []string `json:"direct_offered,omitempty"`
	// Residency means that some residency rule bars the spoke, so that its nodes must ask what to purge.
	Residency bool `json:"residency,omitempty"`
}
