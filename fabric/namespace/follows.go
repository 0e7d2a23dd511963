package namespace

import (
	"crypto/sha256"
	"slices"

	"github.com/spokefs/spokefs/fabric"
)

// Follows ends a command that may take effect only if some small files already have a given content. Otherwise all ops of the
// command get Unavailable. A node can thus send a change right behind the publishes that it follows, without waiting for their
// replies.
type Follows struct {
	Files []InlineSum
}

// InlineSum names a file's inline content by its SHA-256.
type InlineSum struct {
	Ino fabric.Ino
	Sum [sha256.Size]byte
}

func (*Follows) opcode() Opcode { return opFollows }

func (o *Follows) put(w *writer) {
	w.uint(uint64(len(o.Files)))
	for _, f := range o.Files {
		w.uint(uint64(f.Ino))
		w.raw(f.Sum[:])
	}
}

func (o *Follows) get(r *reader) {
	for range r.count(1 + sha256.Size) {
		o.Files = append(o.Files, InlineSum{fabric.Ino(r.uint()), r.key()})
	}
}

// refuseIfEarly returns the results of a command whose Follows does not hold, and otherwise nil.
func (m *machine) refuseIfEarly(ops []Op) []OpResult {
	if len(ops) == 0 {
		return nil
	}
	follows, ok := ops[len(ops)-1].(*Follows)
	if !ok || !slices.ContainsFunc(follows.Files, m.lacksContent) {
		return nil
	}
	return slices.Repeat([]OpResult{{Code: fabric.Unavailable}}, len(ops))
}

func (m *machine) lacksContent(want InlineSum) bool {
	file, ok := GetInode(m.v, want.Ino)
	isInline := ok && file.Size == int64(len(file.Content.Inline))
	return !isInline || sha256.Sum256(file.Content.Inline) != want.Sum
}
