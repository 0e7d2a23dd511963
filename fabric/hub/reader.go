package hub

import (
	"iter"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
)

// versionOf returns the highest cluster version that a session's node supports, or 0 if that is not known.
func (n *Namespace) versionOf(id fabric.SessionID) (version uint32) {
	n.view(func(v kv.View) {
		s, _ := namespace.GetSession(v, id)
		version = s.Version
	})
	return version
}

// inFormsFor returns the fetched blobs in forms that a session's node knows. Packs have later forms only after the
// cluster version was raised, but an older node may have opened its session at that very moment.
func (n *Namespace) inFormsFor(id fabric.SessionID, fetch iter.Seq2[storage.Blob, error]) iter.Seq2[storage.Blob, error] {
	if n.versionOf(id) >= fabric.VersionPlanes {
		return fetch
	}
	return func(yield func(storage.Blob, error) bool) {
		for b, err := range fetch {
			if err == nil && b.Form == storage.Planes {
				var raw []byte
				if raw, err = n.deps.Hasher.Verify(b, nil); err == nil {
					b = n.deps.Hasher.Seal(b.Kind, raw, nil)
				}
			}
			if !yield(b, err) {
				return
			}
		}
	}
}
