package admin

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// Held is a file or directory that other sites cannot use, because an unreachable spoke may have changes to it that
// were acknowledged as durable.
type Held struct {
	Ino   fabric.Ino `json:"ino"`
	Path  string     `json:"path"` // empty if it has no name
	Node  string     `json:"node"`
	Since time.Time  `json:"since"`
	Until time.Time  `json:"until,omitzero"` // zero: until the node is back
}

// Loss selects the held files to release: those at or below Path.
type Loss struct {
	Namespace string `json:"namespace"`
	Path      string `json:"path"`
}
