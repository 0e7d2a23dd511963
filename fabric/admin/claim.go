package admin

// Claim reserves a key of a portal for one node. It is advisory: it excludes only other claims.
type Claim struct {
	Portal  string `json:"portal"`
	Key     uint64 `json:"key"`
	Release bool   `json:"release,omitempty"`
}
