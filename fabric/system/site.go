package system

// Site is what a hub tells a spoke to serve (docs/protocols/wire.md).
type Site struct {
	Version int      `json:"version"`
	Level   uint32   `json:"level"` // the cluster version
	Grants  []Grant  `json:"grants"`
	Portals []Portal `json:"portals"`
	Keys    []Key    `json:"keys"`
	// Hubs are the addresses of the hub's nodes; empty if the hub has only the node that answers.
	Hubs []string `json:"hubs,omitempty"`
}
