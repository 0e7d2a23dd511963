package namespace

import (
	"cmp"
	"path"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// Dir returns the directory in which the import keeps its files, in the form of ImportSpec.Path.
func (i *Import) Dir() string { return cmp.Or(i.MovedTo, i.Path) }

// MoveImport makes an import continue in the directory that its own was renamed to.
type MoveImport struct {
	ID   ImportID
	Path string // as ImportSpec.Path, but not empty
}

func (*MoveImport) opcode() Opcode { return opMoveImport }

func (o *MoveImport) put(w *writer) {
	w.uint(uint64(o.ID))
	w.str(o.Path)
}

func (o *MoveImport) get(r *reader) { o.ID, o.Path = ImportID(r.uint()), r.str() }

// moveImport fails with NotExist unless the new directory has more of the import's files than the old one.
func (m *machine) moveImport(o *MoveImport) OpResult {
	if !strings.HasSuffix(o.Path, "/") || len(o.Path) > MaxSourceKey || !nameable(o.Path) {
		return OpResult{Code: fabric.Invalid}
	}
	i, known := GetImport(m.v, o.ID)
	sample := sampleImported(m.v, o.ID)
	if !known || countInPlace(m.v, sample, o.Path) <= countInPlace(m.v, sample, i.Dir()) {
		return OpResult{Code: fabric.NotExist}
	}
	i.MovedTo = o.Path
	m.advance(&i)
	return OpResult{}
}

// countInPlace returns how many inodes have the path of their key below a directory.
func countInPlace(v kv.View, sample []importedInode, top string) (count int) {
	for _, f := range sample {
		folder, name := path.Split(top + f.key)
		ino, _, missing := descend(v, folder)
		if name != "" {
			ino, _, _ = GetDentry(v, ino, name)
		}
		if missing == "" && ino == f.Ino {
			count++
		}
	}
	return count
}

// importedInode is what a key became at its last import.
type importedInode struct {
	key string
	fabric.Attr
}

// maxSampledKeys bounds the records that sampleImported reads.
const maxSampledKeys = 1024

// sampleImported returns those inodes of an import's first keys that still have a name.
func sampleImported(v kv.View, id ImportID) (sample []importedInode) {
	base, read := importKey(keyListed, id), 0
	for k, p := range v.Scan(base, after(base)) {
		if a, _ := GetAttr(v, fabric.Ino(number(p[16:]))); a.Nlink > 0 {
			sample = append(sample, importedInode{string(k[len(base):]), a})
		}
		read++
		if read == maxSampledKeys {
			break
		}
	}
	return sample
}

// ImportDisplaced reports whether an import's directory was renamed or removed, so that the next run would start over.
func ImportDisplaced(v kv.View, i *Import) bool {
	top, _, missing := descend(v, i.Dir())
	base := importKey(keyListed, i.ID())
	for _, p := range v.Scan(base, after(base)) {
		if ino := fabric.Ino(number(p[16:])); ino != 0 {
			return missing != "" || ino < top
		}
	}
	return false
}
