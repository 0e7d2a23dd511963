package namespace

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/internal/parkname"
	"github.com/spokefs/spokefs/fabric/kv"
)

// A deferred op is late if its node has lost W before the op reaches the hub. This file decides which late ops are still
// applied. See "Returning nodes" in docs/design/write-order.md.

// mustSkip reports whether a deferred op of a group follows a loss that the node or the hub knows of.
func (m *machine) mustSkip(s *DeferredOp, order StepOrder) bool {
	return order.Skip || m.changesSeenDir(s) || s.Number < getNodeOrder(m.v, m.sess.Node).overtaken && m.isLate(s)
}

// changesSeenDir reports whether another node has used one of a deferred op's directories without the op. That node may
// still act on what it saw, for example by removing the shards to which the op adds a marker.
func (m *machine) changesSeenDir(s *DeferredOp) bool {
	return slices.ContainsFunc(FootprintOf(s.Op).Entries, func(e Entry) bool {
		if m.hasW(e.Dir) || m.ownsMarker(e.Dir) {
			return false
		}
		lost, _ := getLostW(m.v, e.Dir)
		return lost.node != m.sess.Node
	})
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

// lostW says that a node has lost W on an inode. It lasts until another node changes the file, or uses the directory. The
// node's deferred ops with numbers below next may rely on a file's content. next is 0 for a directory.
type lostW struct {
	node string
	next uint64
}

func getLostW(v kv.View, ino fabric.Ino) (lostW, bool) {
	return load(v, inoKey(keyLostW, ino), func(r *reader) lostW { return lostW{r.str(), r.uint()} })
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
	save(m.v, inoKey(keyLostW, ino), func(w *writer) {
		w.str(node)
		w.uint(next)
	})
}

// overtake records that a node is about to write or remove a file, or to use a directory. If another node has lost W on a
// file, all of that node's late ops become conflicts. For a directory, only those that change it do.
func (m *machine) overtake(ino fabric.Ino, by string) {
	lost, ok := getLostW(m.v, ino)
	if !ok || lost.node == by {
		return
	}
	m.v.Delete(inoKey(keyLostW, ino))
	if order := getNodeOrder(m.v, lost.node); lost.next > order.overtaken {
		order.overtaken = lost.next
		m.putNodeOrder(&order)
	}
}

// ReadDirs records that a node is about to read directories, so that no late op of another node changes them afterwards.
// Only the hub sends it, and only if it is Needed, which implies fabric.VersionWriteOrder.
type ReadDirs struct {
	Node string
	Dirs []fabric.Ino
}

// Needed drops the directories for which the op would change nothing, and reports whether any are left.
func (o *ReadDirs) Needed(v kv.View) bool {
	o.Dirs = slices.DeleteFunc(o.Dirs, func(dir fabric.Ino) bool {
		lost, ok := getLostW(v, dir)
		return !ok || lost.node == o.Node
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
		m.overtake(dir, o.Node)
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
