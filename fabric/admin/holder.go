package admin

// Holder is who keeps a warm-up's content cached, such as a batch job, and the user for whom it acts.
type Holder struct {
	Name   string   `json:"name"` // at most 128 bytes
	UID    uint32   `json:"uid"`
	GID    uint32   `json:"gid"`
	Groups []uint32 `json:"groups,omitempty"` // supplementary; at most 1,024
}
