package admin

// Attach makes a node a spoke of a further hub.
type Attach struct {
	Name  string `json:"name"` // its portals appear as NAME-PORTAL
	Token string `json:"token"`
	// PeerListen and PeerAdvertise are as in [spoke.peer], for the nodes that share their cache of this hub.
	PeerListen    string `json:"peer_listen,omitempty"`
	PeerAdvertise string `json:"peer_advertise,omitempty"`
}

// Detach ends an Attach.
type Detach struct {
	Name       string `json:"name"`
	AcceptLoss bool   `json:"accept_loss,omitempty"` // of writes that cannot be published
}

// AttachedHub is a further hub as a node sees it.
type AttachedHub struct {
	Name      string     `json:"name"`
	Node      string     `json:"node"` // this node's name there
	Portals   []string   `json:"portals"`
	Problem   string     `json:"problem,omitempty"`
	SiteCache *SiteCache `json:"site_cache,omitempty"`
}

// Drained is what a node has handed over.
type Drained struct {
	Bytes int64 `json:"bytes"` // of its cache, to other nodes
	Files int   `json:"files"` // published
}
