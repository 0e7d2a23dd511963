package namespace

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/internal/parkname"
)

// undoReport is what an undo leaves in the park directory besides the new files: the content that it has displaced, and a note
// for each other change that it has taken back.
type undoReport struct {
	displaced []Inode
	seen      map[fabric.Ino]bool // the files that displace was called for
	changes   []undoneChange
	forgotten map[fabric.Ino]bool
}

type undoneChange struct {
	ino  fabric.Ino
	at   place
	what string // as in parkname.SkippedXattr
}

// displace records that a file gets older content back. Only its newest content is kept.
func (r *undoReport) displace(n Inode, older []byte) {
	unchanged := n.Content.Root.IsZero() && bytes.Equal(n.Content.Inline, older)
	if !r.seen[n.Ino] && n.Size > 0 && !unchanged {
		n.Content.Inline = slices.Clone(n.Content.Inline)
		r.displaced = append(r.displaced, n)
	}
	r.seen = withIno(r.seen, n.Ino)
}

func (r *undoReport) takeBack(ino fabric.Ino, at place, what string) {
	r.changes = append(r.changes, undoneChange{ino, at, what})
}

// forget leaves out the changes of an inode whose creation is undone too.
func (r *undoReport) forget(ino fabric.Ino) { r.forgotten = withIno(r.forgotten, ino) }

func withIno(set map[fabric.Ino]bool, ino fabric.Ino) map[fabric.Ino]bool {
	if set == nil {
		set = map[fabric.Ino]bool{}
	}
	set[ino] = true
	return set
}

// parkReport adds a report to the park directory. Finding a path reads whole directories, so the files get references that
// ListParked resolves.
func (m *machine) parkReport(r *undoReport) {
	for _, was := range r.displaced {
		n := m.newParkedFile(was.Ino, "overwritten", fmt.Sprintf("#%d", was.Ino))
		n.Mode, n.UID, n.GID, n.Mtime = was.Mode, was.UID, was.GID, was.Mtime
		m.storeContent(n, was.Content)
	}
	for _, c := range slices.Backward(r.changes) {
		if !r.forgotten[c.ino] {
			n := m.newParkedFile(c.ino, c.at.name, c.at.reference())
			m.setParkedXattr(n, parkname.SkippedXattr, c.what)
		}
	}
}

func (m *machine) newParkedFile(number fabric.Ino, meant, path string) *node {
	dir := m.parkDir()
	name := m.parkedName(dir, uint64(number), meant)
	n := m.newNode(&Make{Name: name, Spec: fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o600}}, dir)
	m.setParkedXattr(n, parkname.PathXattr, path)
	m.attach(dir, name, n)
	return n
}
