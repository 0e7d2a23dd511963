package admin

// NFSClient is a client that a node serves over NFS. Its counts begin when it comes to that node.
type NFSClient struct {
	Node    string `json:"node"`
	Address string `json:"address"`
	Name    string `json:"name,omitempty"` // as a client of version 4 gives it
	Version string `json:"version"`
	Calls   int64  `json:"calls"`
	Read    int64  `json:"read_bytes"`
	Written int64  `json:"written_bytes"`
	Opens   int    `json:"opens"`
	Locks   int    `json:"locks"` // pairs of an owner and a file
}

// NFSClientID names the clients at an address, or one of them.
type NFSClientID struct {
	Address string `json:"address"`
	Name    string `json:"name,omitempty"`
}

// NFSRelief says whether a node's NFS clients would be better off at another node of its site.
type NFSRelief struct {
	Drained bool `json:"drained"`
	Nodes   int  `json:"nodes"` // the others that can take them
}
