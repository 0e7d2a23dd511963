package admin

// SiteCache is the cache that the nodes of a spoke share, as one of them sees it.
type SiteCache struct {
	Address  string        `json:"address"` // of this node
	Nodes    int           `json:"nodes"`   // live ones, with this one
	Bytes    int64         `json:"bytes"`   // their cache sizes together
	Received int64         `json:"received_bytes"`
	Sent     int64         `json:"sent_bytes"`
	Avoided  []AvoidedPeer `json:"avoided,omitempty"`
}

// AvoidedPeer is a live node that is not being asked for chunks at the moment.
type AvoidedPeer struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	Reason  string `json:"reason"`
}
