package admin

// Access is the owner and the mode of a directory or file in a portal.
type Access struct {
	Portal string `json:"portal"`
	Path   string `json:"path"`
	UID    uint32 `json:"uid"`
	GID    uint32 `json:"gid"`
	Mode   uint16 `json:"mode"` // permission, setuid, setgid and sticky bits
}
