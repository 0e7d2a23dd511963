package namespace

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/internal/parkname"
	"github.com/spokefs/spokefs/fabric/kv"
)

// A deferred op is late if its node has lost W before the op reaches the hub. This file decides which late ops are still
// applied. See "Returning nodes" in docs/internals/write-order.md.

// dirUse is what other nodes have done in a directory since a node lost W on it.
type dirUse uint8

const (
	unused dirUse = iota
	wasRead
	wasChanged
)

// useOfDirs returns the most that other nodes have done in a deferred op's directories without the op.
func (m *machine) useOfDirs(s *DeferredOp) (use dirUse) {
	for _, e := range FootprintOf(s.Op).Entries {
		if m.hasW(e.Dir) || m.ownsMarker(e.Dir) {
			continue
		}
		lost, _ := getLostW(m.v, e.Dir)
		if lost.node != m.sess.Node {
			return wasChanged
		}
		if lost.read {
			use = wasRead
		}
	}
	return use
}

// isLate reports whether other nodes have been able to use something that a deferred op touches.
func (m *machine) isLate(s *DeferredOp) bool {
	return slices.ContainsFunc(Subjects(s.Op), func(ino fabric.Ino) bool { return !m.hasW(ino) && !m.ownsMarker(ino) })
}

// isHarmless reports whether a deferred op changes no name outside the parked directories.
func (m *machine) isHarmless(s *DeferredOp) bool {
	park, _ := ParkDir(m.v)
	return !slices.ContainsFunc(FootprintOf(s.Op).Entries, func(e Entry) bool {
		dir, code := m.dir(e.Dir, &fabric.Change{})
		return code != fabric.OK || e.Dir == park || m.outside(park, dir) == fabric.OK
	})
}

// listSkipped leaves an empty file in the park directory for a rename or a removal of a group that is not applied.
func (m *machine) listSkipped(s *DeferredOp) {
	var name, what string
	switch o := s.Op.(type) {
	case *Rename:
		name = o.Old
		what = "rename to " + o.Name[:min(len(o.Name), fabric.MaxName)]
	case *Remove:
		name = o.Name
		what = "removal"
	}
	if !m.inGroup || fabric.CheckName(name) != fabric.OK {
		return
	}
	dir := m.parkDir()
	name = numberedName(s.Number, name)
	if _, _, listed := GetDentry(m.v, dir.Ino, name); listed {
		return
	}
	n := m.newNode(&Make{Name: name, Spec: fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o600}}, dir)
	m.setParkedXattr(n, parkname.SkippedXattr, what)
	m.attach(dir, name, n)
}

// lostW says that a node has lost W on an inode. It lasts until another node changes the inode. The
// node's deferred ops with numbers below next may rely on a file's content. next is 0 for a directory.
type lostW struct {
	node string
	next uint64
	read bool // another node has read the directory
}

func getLostW(v kv.View, ino fabric.Ino) (lostW, bool) {
	return load(v, inoKey(keyLostW, ino), func(r *reader) lostW { return lostW{r.str(), r.uint(), len(r.p) > 0 && r.bool()} })
}

func (m *machine) putLostW(ino fabric.Ino, lost lostW) {
	save(m.v, inoKey(keyLostW, ino), func(w *writer) {
		w.str(lost.node)
		w.uint(lost.next)
		if lost.read {
			w.bool(true)
		}
	})
}

// noteLostRights records that a session is about to lose W on some inodes against its will.
func (m *machine) noteLostRights(id fabric.SessionID, inos []fabric.Ino) {
	s, _ := GetSession(m.v, id)
	if _, ordered := m.v.Get(nodeOrderKey(s.Node)); !ordered {
		return
	}
	for _, ino := range inos {
		m.noteLostW(s.Node, ino)
	}
}

func (m *machine) noteLostW(node string, ino fabric.Ino) {
	var next uint64
	switch a, _ := GetAttr(m.v, ino); a.Type {
	case fabric.TypeFile:
		next = m.c.nextIno
	case fabric.TypeDir:
	default:
		return
	}
	m.putLostW(ino, lostW{node: node, next: next})
}

// overtake records that a node is about to write or remove a file, or to change a directory. If another node has lost W on
// the file, any of that node's late ops may rely on it.
func (m *machine) overtake(ino fabric.Ino, by string) {
	lost, ok := getLostW(m.v, ino)
	if !ok || lost.node == by {
		return
	}
	m.v.Delete(inoKey(keyLostW, ino))
	if order := getNodeOrder(m.v, lost.node); lost.next > order.overtaken {
		a, _ := GetAttr(m.v, ino)
		order.add(overtake{next: lost.next, ino: ino, uid: a.UID})
		m.putNodeOrder(&order)
	}
}

// ReadDirs records that a node is about to read directories, which limits what late ops of another node may do there.
// Only the hub sends it, and only if it is Needed.
type ReadDirs struct {
	Node string
	Dirs []fabric.Ino
}

// Needed drops the directories for which the op would change nothing, and reports whether any are left.
func (o *ReadDirs) Needed(v kv.View) bool {
	o.Dirs = slices.DeleteFunc(o.Dirs, func(dir fabric.Ino) bool {
		lost, ok := getLostW(v, dir)
		return !ok || lost.node == o.Node || lost.read
	})
	return len(o.Dirs) > 0
}

func (*ReadDirs) opcode() Opcode { return opReadDirs }

func (o *ReadDirs) put(w *writer) {
	w.str(o.Node)
	w.inos(o.Dirs)
}

func (o *ReadDirs) get(r *reader) { o.Node, o.Dirs = r.str(), r.inos() }

func (m *machine) readDirs(o *ReadDirs) OpResult {
	for _, dir := range o.Dirs {
		lost, ok := getLostW(m.v, dir)
		if ok && lost.node != o.Node && getNodeOrder(m.v, lost.node).queued {
			lost.read = true
			m.putLostW(dir, lost)
		} else {
			m.overtake(dir, o.Node) // without Queues, a read counts as a change
		}
	}
	return OpResult{}
}

func (m *machine) expireSession(o *ExpireSession) OpResult {
	if s, ok := GetSession(m.v, o.ID); ok && s.Epoch == o.Epoch {
		m.noteLostRights(o.ID, OwnedBy(m.v, o.ID))
	}
	return m.endSession(o.ID, o.Epoch)
}

func (m *machine) revoke(o *Revoke) OpResult {
	m.noteLostRights(o.Session, o.Inos)
	return m.dropAllW(o.Session, o.Inos)
}
