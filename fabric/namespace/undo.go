package namespace

import (
	"fmt"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/internal/parkname"
	"github.com/spokefs/spokefs/fabric/kv"
)

// A promise is broken when its file's dirty marker is cleared before the publish. This file then takes back the changes in
// the writer's undo log. See "Undo logs" in docs/internals/write-order.md.

// brokenLogs returns the logs that have a promise open on one of the files.
func (m *machine) brokenLogs(inos []fabric.Ino) []undoLog {
	owed := map[fabric.Ino]bool{}
	for _, ino := range inos {
		if i := getLoggedInode(m.v, ino); i.promised > i.published {
			owed[ino] = true
		}
	}
	if len(owed) == 0 {
		return nil
	}
	return slices.DeleteFunc(allUndoLogs(m.v), func(l undoLog) bool {
		for e := range l.entries(m.v) {
			if e.kind == promised && owed[e.ino] && m.stateOf(&l, &e) == promiseOpen {
				return false
			}
		}
		return true
	})
}

// Undoes returns the inodes that an op of a node would change by breaking promises. The notes have the paths of the names
// that it may park.
func Undoes(v kv.View, node string, op Op) (inos []fabric.Ino, notes []*NoteParked) {
	m := machine{v: v, sess: Session{Node: node}}
	dirs := map[fabric.Ino]string{fabric.RootIno: ""}
	for _, l := range m.brokenLogs(m.markersClearedBy(op)) {
		park, _ := ParkDir(v)
		inos = append(inos, fabric.RootIno, park)
		nameRemovedDirs(v, &l, dirs)
		for e := range l.entries(v) {
			inos = append(inos, e.ino, e.other, e.at.dir, e.from.dir)
			if e.at.dir != 0 && (e.kind != removed || e.last) { // the last note counts, and a temporary name should not
				notes = append(notes, parkedNote(v, e.ino, e.at, dirs))
			}
		}
	}
	slices.Sort(inos)
	return slices.DeleteFunc(slices.Compact(inos), func(ino fabric.Ino) bool { return ino == 0 }), notes
}

// nameRemovedDirs adds the last paths of the directories that a log has removed to dirs.
func nameRemovedDirs(v kv.View, l *undoLog, dirs map[fabric.Ino]string) {
	for _, e := range slices.Backward(slices.Collect(l.entries(v))) { // a directory is removed after those in it
		if a, _ := GetAttr(v, e.ino); e.kind == removed && a.Type == fabric.TypeDir {
			dirs[e.ino] = pathOfPlace(v, e.at, dirs)
		}
	}
}

// undoForGood undoes a log and deletes it. The loss is then accepted for all that the log touches.
func (m *machine) undoForGood(l undoLog) {
	m.undo(l, true)
	for e := range l.entries(m.v) {
		for _, ino := range []fabric.Ino{e.ino, e.at.dir, e.from.dir} {
			// A node that has returned clears its own markers.
			if d, _ := GetDirtyMark(m.v, ino); d.Held && d.Node == l.node && d.Node != m.sess.Node {
				m.v.Delete(inoKey(keyDirty, ino))
			}
		}
	}
	m.deleteEntries(l, l.next)
	order := getNodeOrder(m.v, l.node)
	order.add(overtake{next: m.c.nextIno, writer: l.writer})
	m.putNodeOrder(&order)
}

// takeWholeSnapshot takes a snapshot of the namespace as it would be if all open promises were broken.
func (m *machine) takeWholeSnapshot(o *TakeSnapshot) OpResult {
	redo := m.tentatively(func() {
		for _, l := range allUndoLogs(m.v) {
			m.undo(l, false)
		}
	})
	res := m.takeSnapshot(o)
	index, _ := load(m.v, []byte{keySnapshot}, (*reader).snapshotIndex)
	m.v = cowViewFor(m.raw, index.layers) // so that the new snapshot keeps what redo overwrites
	redo()
	return res
}

// undoer takes back the entries of one log. It leaves alone the names and files that others have changed since.
type undoer struct {
	*machine
	parks   bool                // otherwise it drops what has no place
	revived map[fabric.Ino]bool // inodes that the writer had removed
	report  undoReport
}

// undo takes a log back to its safe point.
func (m *machine) undo(l undoLog, parks bool) {
	u := undoer{machine: m, parks: parks, revived: map[fabric.Ino]bool{}}
	safe := m.safePoint(&l)
	for number := l.next; number > safe; number-- {
		e := l.entry(m.v, number-1)
		n, ok := getNode(m.v, e.ino)
		logged := getLoggedInode(m.v, e.ino)
		if !ok || logged.node != l.node {
			continue
		}
		switch {
		case e.kind == overwritten:
			newest, _ := GetInode(m.v, n.Ino)
			u.report.displace(newest, e.data)
			u.restoreContent(n, e.data)
		case e.kind == removed:
			u.report.takeBack(n.Ino, e.at, "removal")
			u.undoRemoval(n, e.at)
		case e.kind == promised || u.inodeAt(e.at) != e.ino:
		case e.kind == added && !logged.shared:
			u.undoAddition(n, e.at)
		case e.kind == renamed:
			u.report.takeBack(n.Ino, e.from, "rename to "+e.at.name)
			u.detach(n, e.at)
			u.putBack(n, e.from)
		case e.kind == exchanged && u.inodeAt(e.from) == e.other:
			u.report.takeBack(n.Ino, e.from, "exchange with "+e.at.name)
			u.rename(&Rename{From: e.at.dir, Old: e.at.name, To: e.from.dir, Name: e.from.name, Mode: fabric.RenameExchange})
		}
	}
	if parks && getNodeOrder(m.v, l.node).queued {
		m.parkReport(&u.report)
	}
}

func (u *undoer) inodeAt(at place) fabric.Ino {
	ino, _, _ := GetDentry(u.v, at.dir, at.name)
	return ino
}

func (u *undoer) restoreContent(n *node, data []byte) {
	size := int64(len(data))
	u.dropContentXattr(n)
	killPriv(n)
	u.touch(n)
	n.Mtime = n.Ctime
	u.storeContent(n, Content{Size: size, Used: size, Inline: append([]byte{}, data...)})
}

func (u *undoer) undoRemoval(n *node, at place) {
	if n.Nlink == 0 {
		u.revived[n.Ino] = true
		u.unpinAll(n.Ino)
	}
	n.Nlink++
	if n.Type == fabric.TypeDir {
		n.Nlink = 2
	}
	u.touch(n)
	u.putBack(n, at)
}

func (u *undoer) undoAddition(n *node, at place) {
	if n.Type == fabric.TypeDir && !u.empty(n.Ino) {
		return
	}
	u.detach(n, at)
	switch {
	case n.Type != fabric.TypeDir && n.Nlink > 1:
		u.report.takeBack(n.Ino, at, "link")
		u.unlink(n, nil, &OpResult{})
	case n.Type == fabric.TypeDir && !u.parksDir(n), u.revived[n.Ino] && n.Size == 0: // the second is a version that was skipped
		u.report.forget(n.Ino)
		u.unlink(n, nil, &OpResult{})
	default:
		u.report.forget(n.Ino)
		u.park(n, at.name)
	}
}

// parksDir reports whether a new directory is kept, so that it can be put back with its owner and mode.
func (u *undoer) parksDir(n *node) bool {
	return u.parks && !u.revived[n.Ino] && getNodeOrder(u.v, getLoggedInode(u.v, n.Ino).node).queued
}

// detach removes a name, and leaves the link count of its inode as it is.
func (u *undoer) detach(n *node, at place) {
	dir, _ := getNode(u.v, at.dir)
	_, cookie, _ := GetDentry(u.v, at.dir, at.name)
	u.unbind(dir, at.name, cookie)
	if n.Type == fabric.TypeDir {
		dir.Nlink--
	}
	u.changed(dir, &fabric.Change{})
}

// putBack gives an inode its former name, or parks it if that is no longer possible. The inode keeps its version, so that
// its node can still publish it if that node returns.
func (u *undoer) putBack(n *node, at place) {
	dir, code := u.dir(at.dir, &fabric.Change{})
	if code != fabric.OK || u.inodeAt(at) != 0 || u.outside(n.Ino, dir) != fabric.OK {
		u.park(n, at.name)
		return
	}
	if n.Type != fabric.TypeDir {
		u.move(n, dir.Tree)
	}
	u.reattach(dir, at.name, n)
}

func (u *undoer) park(n *node, name string) {
	if !u.parks {
		return
	}
	_, marked := GetDirtyMark(u.v, n.Ino)
	if i := getLoggedInode(u.v, n.Ino); n.Type == fabric.TypeFile && (i.promised > i.published || marked && i.published == 0) {
		ranges := parkname.NoRanges // its node may still return and publish it
		if n.Size > 0 {
			ranges = fmt.Sprintf("0-%d", n.Size-1)
		}
		u.touch(n) // a node that restarts then parks its whole version beside this one
		u.setParkedXattr(n, parkname.IncompleteXattr, ranges)
	}
	u.setParkedXattr(n, parkname.PathXattr, "") // see NoteParked.Wanted
	dir := u.parkDir()
	u.reattach(dir, u.parkedName(dir, uint64(n.Ino), name), n)
}

func (u *undoer) reattach(dir *node, name string, n *node) {
	if n.Type == fabric.TypeDir {
		n.Parent = dir.Ino
	}
	u.put(n)
	if u.parks { // otherwise it is taken back within the command
		u.noteMove(n, dir.Ino)
	}
	u.attach(dir, name, n)
}
