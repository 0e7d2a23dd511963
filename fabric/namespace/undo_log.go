package namespace

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// This file adds to a writer's undo log while the writer has a promise open, and trims the log as promises are kept. See
// "Undo logs" in docs/internals/write-order.md.

// KeepContent adds the content of a small file to a writer's undo log, before the node overwrites the file. It does
// nothing if the writer has no promise open.
type KeepContent struct {
	Writer uint64
	Ino    fabric.Ino
	Data   []byte
}

func (*KeepContent) opcode() Opcode { return opKeepContent }

func (o *KeepContent) put(w *writer) {
	w.uint(o.Writer)
	w.uint(uint64(o.Ino))
	w.bytes(o.Data)
}

func (o *KeepContent) get(r *reader) {
	o.Writer = r.uint()
	o.Ino = fabric.Ino(r.uint())
	o.Data = r.bytes()
}

func (m *machine) keepContent(o *KeepContent) OpResult {
	a, ok := GetAttr(m.v, o.Ino)
	switch {
	case !ok:
		return OpResult{Code: fabric.Stale}
	case a.Type != fabric.TypeFile || len(o.Data) > fabric.MaxInline:
		return OpResult{Code: fabric.Invalid}
	case m.writeForbidden(&m.sess, o.Ino):
		return OpResult{Code: fabric.Denied}
	case dirtyElsewhere(m.v, m.sess.Node, o.Ino):
		return OpResult{Code: fabric.Held}
	}
	if m.hasUndoLog(o.Writer) {
		m.log(o.Writer, undoEntry{kind: overwritten, ino: o.Ino, data: o.Data})
	}
	return OpResult{}
}

func (m *machine) hasUndoLog(writer uint64) bool {
	if writer == 0 {
		return false
	}
	order := getNodeOrder(m.v, m.sess.Node)
	return order.logOf(writer) != nil
}

func (m *machine) logPromise(p Promise) {
	m.log(p.Writer, undoEntry{kind: promised, ino: p.Ino, seq: p.Seq})
}

// log appends an entry to the log of one of the session's writers.
func (m *machine) log(by uint64, e undoEntry) {
	order := getNodeOrder(m.v, m.sess.Node)
	if order.logOf(by) == nil {
		order.logs = append(order.logs, undoLog{node: order.node, writer: by})
	}
	l := order.logOf(by)
	save(m.v, l.key(l.next), func(w *writer) { w.undoEntry(&e) })
	l.next++
	m.putNodeOrder(&order)

	i := getLoggedInode(m.v, e.ino)
	if e.last || !m.isRemovedElsewhere(e.ino) {
		i = i.ownedBy(m.sess.Node)
		i.promised = max(i.promised, e.seq)
	}
	if e.last {
		i.removedBy = by
	}
	i.entries++
	m.putLoggedInode(e.ino, i)
}

// isLoggedElsewhere reports whether the inode belongs to another node's undo log. It is false before cluster version 14.
func (m *machine) isLoggedElsewhere(ino fabric.Ino) bool {
	i := getLoggedInode(m.v, ino)
	return i.entries > 0 && i.node != m.sess.Node && getNodeOrder(m.v, i.node).queued
}

// isRemovedElsewhere reports whether another node's undo would bring the inode back. A write must not prevent that.
func (m *machine) isRemovedElsewhere(ino fabric.Ino) bool {
	if !m.isLoggedElsewhere(ino) {
		return false
	}
	a, _ := GetAttr(m.v, ino)
	return a.Nlink == 0 && getLoggedInode(m.v, ino).removedBy != 0
}

// undoably calls apply for an op, and logs how the op has changed names if its writer has a promise open.
func (m *machine) undoably(writer uint64, op Op, apply func() OpResult) OpResult {
	if !m.hasUndoLog(writer) {
		return apply()
	}
	m.logging = true
	res := apply()
	m.logging = false
	if res.Code == fabric.OK && !res.Again && res.Dir.After.Iver != res.Dir.Before.Iver {
		for _, e := range undoEntriesOf(op, &res) {
			m.log(writer, e)
		}
	}
	return res
}

// undoEntriesOf describes an op that has changed a directory.
func undoEntriesOf(op Op, res *OpResult) []undoEntry {
	switch o := op.(type) {
	case *Make:
		return []undoEntry{{kind: added, ino: res.Attr.Ino, at: place{o.Dir, o.Name}}}
	case *Link:
		return []undoEntry{{kind: added, ino: o.Ino, at: place{o.Dir, o.Name}}}
	case *Remove:
		return []undoEntry{{kind: removed, ino: res.Lost.Ino, last: res.Lost.Nlink == 0, at: place{o.Dir, o.Name}}}
	case *Rename:
		move := undoEntry{kind: renamed, ino: res.Attr.Ino, at: place{o.To, o.Name}, from: place{o.From, o.Old}}
		if o.Mode == fabric.RenameExchange {
			move.kind = exchanged
			move.other = res.Lost.Ino
		} else if res.Lost.Ino != 0 {
			return []undoEntry{{kind: removed, ino: res.Lost.Ino, last: res.Lost.Nlink == 0, at: move.at}, move}
		}
		return []undoEntry{move}
	}
	return nil
}

// notePublished records that the session has written a file, with its journal's records up to seq. Another node's undo
// then leaves the file alone, unless that node has removed the file.
func (m *machine) notePublished(ino fabric.Ino, seq uint64) {
	i := getLoggedInode(m.v, ino).ownedBy(m.sess.Node)
	if i.entries == 0 || m.isRemovedElsewhere(ino) {
		return
	}
	i.published = max(i.published, seq)
	m.putLoggedInode(ino, i)
}

type promiseState uint8

const (
	promiseKept       promiseState = iota // or somebody else has removed the file
	promiseOpen                           // the file has a name, and lacks the content
	promiseSuperseded                     // the file lacks the content, and a later entry has removed it
)

func (m *machine) stateOf(l *undoLog, promise *undoEntry) promiseState {
	i := getLoggedInode(m.v, promise.ino)
	a, _ := GetAttr(m.v, promise.ino)
	switch {
	case i.node != l.node || i.published >= promise.seq:
		return promiseKept
	case a.Nlink > 0:
		return promiseOpen
	case i.removedBy == l.writer:
		return promiseSuperseded
	}
	return promiseKept
}

// safePoint returns the number of the last entry before which every promised file is either published or removed again.
// The namespace was whole at that point, so nothing before it will have to be undone.
func (m *machine) safePoint(l *undoLog) uint64 {
	safe := l.first
	lacking := map[fabric.Ino]bool{}
	for number := l.first; number < l.next; number++ {
		switch e := l.entry(m.v, number); e.kind {
		case removed:
			if e.last {
				delete(lacking, e.ino)
			}
		case promised:
			if len(lacking) == 0 {
				safe = number
			}
			switch m.stateOf(l, &e) {
			case promiseOpen:
				return safe
			case promiseSuperseded:
				lacking[e.ino] = true
			}
		}
	}
	return l.next
}

// WatchUndoLogs returns a function that reports whether a snapshot of a later view would leave out a change that v has.
// The function ignores the nodes that have no session, because those cannot keep their promises.
func WatchUndoLogs(v kv.View) (wouldUndo func(later kv.View) bool) {
	logs := allUndoLogs(v)
	ends := make([]undoEntry, len(logs))
	for i, l := range logs {
		ends[i] = l.entry(v, l.next-1)
	}
	return func(later kv.View) bool {
		m := machine{v: later}
		for i, was := range logs {
			order, end := getNodeOrder(later, was.node), was.next-1
			l := order.logOf(was.writer)
			if l == nil || end < m.safePoint(l) || end >= l.next {
				continue
			}
			// A log that has been empty is numbered anew.
			if e := l.entry(later, end); e.ino == ends[i].ino && e.seq == ends[i].seq && hasSession(later, l.node) {
				return true
			}
		}
		return false
	}
}

func hasSession(v kv.View, node string) bool {
	return slices.ContainsFunc(slices.Collect(Sessions(v)), func(s Session) bool { return s.Node == node })
}

// trimUndoLogs deletes a node's entries before their safe points.
func (m *machine) trimUndoLogs(node string) {
	for _, l := range getNodeOrder(m.v, node).logs {
		if safe := m.safePoint(&l); safe > l.first {
			m.deleteEntries(l, safe)
		}
	}
}

// deleteEntries deletes the entries of a log before a number, and frees the inodes that only they have kept.
func (m *machine) deleteEntries(l undoLog, before uint64) {
	for number := l.first; number < before; number++ {
		ino := l.entry(m.v, number).ino
		m.v.Delete(l.key(number))
		if i := getLoggedInode(m.v, ino); i.entries > 1 {
			i.entries--
			m.putLoggedInode(ino, i)
			continue
		}
		m.v.Delete(inoKey(keyLoggedInode, ino))
		m.freeIfUnused(ino)
	}
	order := getNodeOrder(m.v, l.node)
	order.logOf(l.writer).first = before
	m.putNodeOrder(&order)
}
