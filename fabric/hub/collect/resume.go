package collect

import (
	"bytes"
	"encoding/binary"

	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// ownerVersion changes with the meaning of the marks, so that those of another release are not continued.
const ownerVersion = 1

func owner(c namespace.Collection) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte{ownerVersion}, c.Gen), uint64(c.Since))
}

// Begin clears the marks of ForCollection, for a collection that this node has just begun.
func Begin(marks kv.View, c namespace.Collection) {
	ForCollection.Clear(marks)
	marks.Set([]byte{keyOwner}, owner(c))
}

// Abandon makes the collection in progress not Resumable.
func Abandon(marks kv.View) { marks.Delete([]byte{keyOwner}) }

// Resumable reports whether this node may continue a collection. Only the node that began it may: if two listed garbage
// by different marks, one could finish while the other had listed a node but not yet its parent.
func Resumable(marks kv.View, c namespace.Collection) bool {
	stored, _ := marks.Get([]byte{keyOwner})
	return c.Stage == namespace.Marking && bytes.Equal(stored, owner(c))
}
