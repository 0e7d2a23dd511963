package admin

// TreeRemoval names a file or a directory tree of a portal, other than its root.
type TreeRemoval struct {
	Portal  string `json:"portal"`
	Path    string `json:"path"`
	KeepDir bool   `json:"keep_dir,omitempty"` // remove only what is in the directory
}
