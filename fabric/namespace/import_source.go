package namespace

import (
	"encoding/binary"
	"path"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/storage"
)

// SourcePage is the part of a MergePage that has the changes and their metadata.
type SourcePage struct {
	Page    ImportPage
	Entries []SourceEntry // one for each change if the import has Metadata
	// Refresh, if not zero, is the outdated object of the page's only key. The op is then no step of a run: it leaves the
	// import's record as it is, and fails with Precondition if the key has another object by now.
	Refresh storage.ObjectID
}

// SourceEntry is what a source says of a file, apart from its content.
type SourceEntry struct {
	ObjectMetadata
	Xattrs []Xattr // sorted by name
	Skip   string  // why the change is reported and not made
}

func (w *writer) sourceEntry(e *SourceEntry) {
	w.setAttr(&e.Attr)
	w.str(e.Link)
	w.xattrs(e.Xattrs)
	w.str(e.Skip)
}

func (r *reader) sourceEntry() SourceEntry {
	return SourceEntry{ObjectMetadata{r.setAttr(), r.str()}, r.xattrs(), r.str()}
}

func (o *SourcePage) put(w *writer) {
	o.Page.put(w)
	w.uint(uint64(len(o.Entries)))
	for i := range o.Entries {
		w.sourceEntry(&o.Entries[i])
	}
	w.session(fabric.SessionID(o.Refresh)) // also 16 bytes
}

func (o *SourcePage) get(r *reader) {
	o.Page.get(r)
	for range r.count(11) {
		o.Entries = append(o.Entries, r.sourceEntry())
	}
	o.Refresh = storage.ObjectID(r.session())
}

// PlanRefresh returns the page that makes one change outside a run. The caller fills in the Holders.
func PlanRefresh(v kv.View, i *Import, c ObjectChange) *ImportPage {
	op := &ImportPage{ID: i.ID(), Changes: []ObjectChange{c}}
	op.markAffected(v, i)
	return op
}

// successor gives a file's name to a new, empty inode with the same attributes, so that no open file, NFS handle or page cache
// sees two versions. The caller stores it. It returns the file itself if that was renamed or linked, since an inode does not
// know its names.
func (p *importing) successor(old *node, key string) *node {
	folder, name := path.Split(p.job.Dir() + key)
	in, _, missing := descend(p.v, folder)
	ino, cookie, _ := GetDentry(p.v, in, name)
	if missing != "" || ino != old.Ino || old.Nlink > 1 {
		return old
	}
	dir, _ := getNode(p.v, in)
	old.xattrs(p.v)
	n := p.newNode(&Make{Name: name, Spec: fabric.NodeSpec{Type: fabric.TypeFile, Mode: old.Mode}, Xattrs: old.Xattrs}, dir)
	n.UID, n.GID = old.UID, old.GID
	// The entry keeps its cookie, so that a program that lists and reads the directory meets the name once.
	p.v.Set(dentryKey(in, name), binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(n.Ino)), uint64(cookie)))
	p.entriesChanged(dir)
	p.unlink(old, p.holders(old.Ino), &OpResult{})
	return n
}
