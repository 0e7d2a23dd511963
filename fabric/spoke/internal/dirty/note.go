package dirty

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
)

// Note says which content lies under a file's unpublished writes. The journal keeps it with the oldest of them. A version
// number cannot say that, because a hub that has lost changes gives the same numbers to other content.
type Note struct {
	History uint64 // of the hub that had the content
	Iver    uint64
	Content namespace.Content
	Identity
}

// Identity is what a parked file keeps of its original.
type Identity struct {
	Path   string // "" if it is unknown
	Access Access // zero if it is unknown
}

// Access is a file's owner and mode.
type Access struct {
	UID, GID uint32
	Mode     uint16
}

// noteHead is the fixed part of an encoded Note (docs/internals/formats/journal.md). Inline content and the path follow it.
type noteHead struct {
	Version       uint8
	History, Iver uint64
	Size, Used    int64
	Root          storage.Ref
	Access        Access
	InlineLen     int32 // -1 if the content is not inline
}

const noteVersion = 1

// Encode returns the note as the journal keeps it.
func (n *Note) Encode() []byte {
	c := &n.Content
	head := noteHead{noteVersion, n.History, n.Iver, c.Size, c.Used, c.Root, n.Access, -1}
	if c.Inline != nil {
		head.InlineLen = int32(len(c.Inline))
	}
	p, _ := binary.Append(nil, binary.LittleEndian, &head) // it fails only for types without a fixed size
	return append(append(p, c.Inline...), n.Path...)
}

// DecodeNote returns nil if p is not a note that this release knows.
func DecodeNote(p []byte) *Note {
	var head noteHead
	size, err := binary.Decode(p, binary.LittleEndian, &head)
	if err != nil || head.Version != noteVersion || int(head.InlineLen) > len(p)-size {
		return nil
	}
	p = p[size:]
	c := namespace.Content{Size: head.Size, Used: head.Used, Root: head.Root}
	if head.InlineLen >= 0 {
		c.Inline = slices.Clip(p[:head.InlineLen])
	}
	return &Note{History: head.History, Iver: head.Iver, Content: c, Identity: Identity{string(p[len(c.Inline):]), head.Access}}
}

// encodedNote is a Note for the record with the number seq.
type encodedNote struct {
	seq  uint64
	data []byte
}

// Identify updates the file's identity with the known parts of id, and returns it.
func (f *File) Identify(id Identity) Identity {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.identity = Identity{cmp.Or(id.Path, f.identity.Path), cmp.Or(id.Access, f.identity.Access)}
	return f.identity
}

// PrepareNote makes a new note for WriteNote. It must follow each change of the base or of the oldest record.
func (f *File) PrepareNote(history uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.records) > 0 {
		note := Note{History: history, Iver: f.hubIver, Content: f.base, Identity: f.identity}
		f.unwrittenNote.Store(&encodedNote{f.records[0].Seq, note.Encode()})
	}
}

// PrepareNextNote is PrepareNote for the oldest record that a published snapshot leaves, if any. a is the hub's reply.
func (f *File) PrepareNextNote(p *Snapshot, a *fabric.Attr, history uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if i := slices.IndexFunc(f.records, func(r record) bool { return r.Seq > p.Seq }); i >= 0 {
		note := Note{History: history, Iver: max(f.hubIver, a.Iver), Content: p.Op.Content, Identity: f.identity}
		f.unwrittenNote.Store(&encodedNote{f.records[i].Seq, note.Encode()})
	}
}

// WriteNote passes the latest note to write, unless that has been done. Callers take turns, so an older note never follows it.
func (f *File) WriteNote(write func(seq uint64, note []byte)) {
	f.noting.Lock()
	defer f.noting.Unlock()
	if note := f.unwrittenNote.Swap(nil); note != nil {
		write(note.seq, note.data)
	}
}
