package namespace

import (
	"fmt"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/internal/parkname"
	"github.com/spokefs/spokefs/fabric/kv"
)

// maxParkedPath is how many bytes of a path are kept, counted from its end.
const maxParkedPath = 4096

// NoteParked records the path that a parked name was meant to have. The inode keeps its version,
// because its node counts on that for the ops and writes that follow.
type NoteParked struct {
	Ino  fabric.Ino
	Path string
}

func (*NoteParked) opcode() Opcode { return opNoteParked }

func (o *NoteParked) put(w *writer) {
	w.uint(uint64(o.Ino))
	w.str(o.Path)
}

func (o *NoteParked) get(r *reader) {
	o.Ino = fabric.Ino(r.uint())
	o.Path = r.str()
}

func (m *machine) noteParked(o *NoteParked) OpResult {
	n, ok := getNode(m.v, o.Ino)
	if !ok || o.Ino.Snapshot() != 0 {
		return OpResult{Code: fabric.Stale}
	}
	return OpResult{Code: m.setParkedXattr(n, parkname.PathXattr, o.Path)}
}

// Wanted reports whether an undo has parked the note's inode, and its path is still missing.
func (o *NoteParked) Wanted(v kv.View) bool {
	n, _ := GetInode(v, o.Ino)
	i, ok := slices.BinarySearchFunc(n.Xattrs, parkname.PathXattr, byName)
	return ok && len(n.Xattrs[i].Value) == 0
}

// setParkedXattr sets an extended attribute and stores the inode, without a change of its version.
func (m *machine) setParkedXattr(n *node, name, value string) fabric.Code {
	n.xattrs(m.v)
	all := slices.Clone(n.Xattrs)
	i, exists := slices.BinarySearchFunc(all, name, byName)
	if !exists {
		all = slices.Insert(all, i, Xattr{Name: name})
	}
	all[i].Value = []byte(value)
	if code := checkXattrs(all); code != fabric.OK {
		return code
	}
	n.Xattrs = all
	m.storeXattrs(n)
	m.put(n)
	return fabric.OK
}

// ParkedNotes returns a NoteParked for each name that an applied Reintegrate has parked, or listed as skipped. Finding a path
// reads whole directories, so Apply does not do it.
func ParkedNotes(v kv.View, op *Reintegrate) (notes []Op) {
	park, _ := ParkDir(v)
	dirs := map[fabric.Ino]string{fabric.RootIno: ""}
	for i := range op.Steps {
		s := &op.Steps[i]
		entries := FootprintOf(s.Op).Entries
		if len(entries) == 0 {
			continue
		}
		if ino, _, ok := GetDentry(v, park, numberedName(s.Number, entries[0].Name)); ok {
			notes = append(notes, parkedNote(v, ino, place{entries[0].Dir, entries[0].Name}, dirs))
		}
	}
	return notes
}

// parkedNote returns the note for an inode that was meant to be at a place. dirs caches the paths of directories.
func parkedNote(v kv.View, ino fabric.Ino, at place, dirs map[fabric.Ino]string) *NoteParked {
	path := pathOfPlace(v, at, dirs)
	return &NoteParked{Ino: ino, Path: path[max(len(path)-maxParkedPath, 0):]}
}

// pathOfPlace returns the place's reference if its directory no longer exists, and dirs does not have it.
func pathOfPlace(v kv.View, at place, dirs map[fabric.Ino]string) string {
	_, known := dirs[at.dir]
	if a, ok := GetAttr(v, at.dir); known || ok && a.Type == fabric.TypeDir && a.Nlink > 0 {
		return dirPath(v, at.dir, dirs) + "/" + at.name
	}
	return at.reference()
}

// reference names a place by the inode number of its directory.
func (at place) reference() string { return fmt.Sprintf("#%d/%s", at.dir, at.name) }

// numberedName returns a name for the park directory.
func numberedName(n uint64, meant string) string {
	name := fmt.Sprintf("%x-%s", n, meant)
	return name[:min(len(name), fabric.MaxName)]
}
