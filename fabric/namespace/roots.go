package namespace

import (
	"encoding/binary"
	"iter"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/storage"
)

// KeptRoots lists the content roots that snapshots preserve, with their inodes, possibly more than once. v must not be
// a WithPast view.
func KeptRoots(v kv.View) iter.Seq2[fabric.Ino, storage.Ref] {
	return func(yield func(fabric.Ino, storage.Ref) bool) {
		from := []byte{keyKept, keyInode}
		for k, p := range v.Scan(from, after(from)) {
			if len(p) == 0 {
				continue
			}
			key, _ := splitKept(k)
			if ino, root := rootOf(key, p[1:]); !root.IsZero() && !yield(ino, root) {
				return
			}
		}
	}
}

// rootOf returns the root that an inode's record has in packs; zero if there is none.
func rootOf(key, record []byte) (fabric.Ino, storage.Ref) {
	n, err := decode(record, "inode's record", (*reader).node)
	if err != nil {
		damaged(key)
	}
	if n.Content.Root.External() {
		n.Content.Root = storage.Ref{}
	}
	return fabric.Ino(binary.BigEndian.Uint64(key[1:])), n.Content.Root
}
