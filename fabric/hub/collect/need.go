package collect

import (
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
)

// Above adds to lost every manifest node that has a descendant in lost. It scans all known manifest nodes once per
// level of the deepest tree.
func Above(marks kv.View, lost map[namespace.Sum]bool) {
	for grown := true; grown; {
		grown = false
		for k, p := range marks.Scan([]byte{keyParts}, []byte{keyParts + 1}) {
			if s := namespace.Sum(k[1:]); !lost[s] && names(p, lost) {
				lost[s], grown = true, true
			}
		}
	}
}

// names reports whether a manifest node has a child in lost.
func names(p []byte, lost map[namespace.Sum]bool) bool {
	step := 16
	if p[0] > 0 {
		step = storage.RefLen
	}
	for p = p[1:]; len(p) >= step; p = p[step:] {
		if lost[namespace.Sum(p[:16])] {
			return true
		}
	}
	return false
}
