package admin

// SiteCache is the cache that the nodes of a spoke share, as one of them sees it.
type SiteCache struct {
	Address  string        `json:"address"` // of this node
	Nodes    int           `json:"nodes"`   // live ones, with this one
	Bytes    int64         `json:"bytes"`   // their cache sizes together
	Received int64         `json:"received_bytes"`
	Sent     int64         `json:"sent_bytes"`
	Avoided  []AvoidedPeer `json:"avoided,omitempty"`
	Journals []KeptJournal `json:"journals,omitempty"`
}

// KeptJournal is the copy of another node's journal.
type KeptJournal struct {
	Node      string `json:"node"`
	Namespace string `json:"namespace"`
	// Orphaned means that the node no longer sends to it. It is published if the node is lost, and otherwise removed.
	Orphaned bool `json:"orphaned,omitempty"`
}

// AvoidedPeer is a live node that is not being asked for chunks at the moment.
type AvoidedPeer struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	Reason  string `json:"reason"`
}
