package namespace

import (
	"encoding/binary"
	"iter"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// nodeOrder is what the hub knows about the order of one node's changes. It exists from the node's first Ordered on.
type nodeOrder struct {
	node string
	// overtaken is the number below which the node's late ops are conflicts.
	overtaken uint64
	logs      []undoLog
	// queued means that the node has sent Queues. From then on, its records have the form of cluster version 14.
	queued    bool
	overtakes []overtake // oldest first; only if queued
}

// overtake is an event that concerns only some of a node's late ops with numbers below next.
type overtake struct {
	next   uint64
	writer uint64     // whose log the hub has undone, or 0
	ino    fabric.Ino // otherwise the file that another node has changed or removed
	uid    uint32     // and its owner
}

// maxOvertakes limits the events that the hub tells apart. An older one concerns all of the node's late ops.
const maxOvertakes = 64

// add records an event.
func (o *nodeOrder) add(event overtake) {
	o.overtakes = append(o.overtakes, event)
	if !o.queued || len(o.overtakes) > maxOvertakes {
		o.overtaken = max(o.overtaken, o.overtakes[0].next)
		o.overtakes = o.overtakes[1:]
	}
}

// undoLog locates the entries of one writer, which have the numbers from first to before next. It is never empty, and it
// starts with a promise that has not been kept yet.
type undoLog struct {
	node        string
	writer      uint64
	first, next uint64
}

func nodeOrderKey(node string) []byte { return append([]byte{keyNodeOrder}, node...) }

func getNodeOrder(v kv.View, node string) nodeOrder {
	o, _ := load(v, nodeOrderKey(node), func(r *reader) (o nodeOrder) {
		o.overtaken = r.uint()
		for range r.count(3) {
			o.logs = append(o.logs, undoLog{node, r.uint(), r.uint(), r.uint()})
		}
		o.queued = len(r.p) > 0
		if o.queued {
			for range r.count(4) {
				o.overtakes = append(o.overtakes, overtake{r.uint(), r.uint(), fabric.Ino(r.uint()), uint32(r.uint())})
			}
		}
		return o
	})
	o.node = node
	return o
}

func (m *machine) putNodeOrder(o *nodeOrder) {
	o.logs = slices.DeleteFunc(o.logs, func(l undoLog) bool { return l.first == l.next })
	save(m.v, nodeOrderKey(o.node), func(w *writer) {
		w.uint(o.overtaken)
		w.uint(uint64(len(o.logs)))
		for _, l := range o.logs {
			w.uint(l.writer)
			w.uint(l.first)
			w.uint(l.next)
		}
		if !o.queued {
			return
		}
		w.uint(uint64(len(o.overtakes)))
		for _, event := range o.overtakes {
			w.uint(event.next)
			w.uint(event.writer)
			w.uint(uint64(event.ino))
			w.uint(uint64(event.uid))
		}
	})
}

func (m *machine) ensureNodeOrder(queued bool) {
	_, exists := m.v.Get(nodeOrderKey(m.sess.Node))
	order := getNodeOrder(m.v, m.sess.Node)
	if !exists || queued && !order.queued {
		order.queued = queued
		m.putNodeOrder(&order)
	}
}

// logOf returns a writer's log, or nil.
func (o *nodeOrder) logOf(writer uint64) *undoLog {
	if i := slices.IndexFunc(o.logs, func(l undoLog) bool { return l.writer == writer }); i >= 0 {
		return &o.logs[i]
	}
	return nil
}

// allUndoLogs returns the logs of all nodes.
func allUndoLogs(v kv.View) (logs []undoLog) {
	for key := range v.Scan([]byte{keyNodeOrder}, []byte{keyNodeOrder + 1}) {
		logs = append(logs, getNodeOrder(v, string(key[1:])).logs...)
	}
	return logs
}

type undoKind uint8

// What an entry of an undo log says about its inode.
const (
	promised    undoKind = iota + 1 // it will be published up to seq
	added                           // it got the name at
	removed                         // it lost the name at
	renamed                         // it moved from the name from to the name at
	exchanged                       // likewise, and the inode of at moved to from
	overwritten                     // its content was data
)

// undoEntry is one entry of an undo log.
type undoEntry struct {
	kind     undoKind
	ino      fabric.Ino
	at, from place
	other    fabric.Ino // the second inode of an exchange
	last     bool       // a removal has taken the last name
	seq      uint64
	data     []byte
}

// place is a name in a directory.
type place struct {
	dir  fabric.Ino
	name string
}

func (l *undoLog) key(number uint64) []byte {
	key := append(append([]byte{keyUndoEntry}, l.node...), 0)
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(key, l.writer), number)
}

func (l *undoLog) entry(v kv.View, number uint64) undoEntry {
	e, ok := load(v, l.key(number), func(r *reader) undoEntry {
		return undoEntry{undoKind(r.u8()), fabric.Ino(r.uint()), r.place(), r.place(), fabric.Ino(r.uint()), r.bool(), r.uint(), r.bytes()}
	})
	if !ok {
		damaged(l.key(number))
	}
	return e
}

// entries lists the log from its oldest entry on.
func (l *undoLog) entries(v kv.View) iter.Seq[undoEntry] {
	return func(yield func(undoEntry) bool) {
		for number := l.first; number < l.next; number++ {
			if !yield(l.entry(v, number)) {
				return
			}
		}
	}
}

func (w *writer) undoEntry(e *undoEntry) {
	w.u8(uint8(e.kind))
	w.uint(uint64(e.ino))
	for _, p := range []place{e.at, e.from} {
		w.uint(uint64(p.dir))
		w.str(p.name)
	}
	w.uint(uint64(e.other))
	w.bool(e.last)
	w.uint(e.seq)
	w.bytes(e.data)
}

func (r *reader) place() place { return place{fabric.Ino(r.uint()), r.str()} }

// loggedInode exists for as long as undo logs refer to an inode. It keeps the inode alive without a name.
type loggedInode struct {
	entries uint64
	node    string // that has last written the inode, or logged an entry about it
	// promised and published are the newest journal records that this node has promised and published.
	promised, published uint64
	removedBy           uint64 // the writer that has logged the removal of its last name
	shared              bool   // more than one node has changed it
}

func getLoggedInode(v kv.View, ino fabric.Ino) loggedInode {
	i, _ := load(v, inoKey(keyLoggedInode, ino), func(r *reader) loggedInode {
		return loggedInode{r.uint(), r.str(), r.uint(), r.uint(), r.uint(), r.bool()}
	})
	return i
}

func (m *machine) putLoggedInode(ino fabric.Ino, i loggedInode) {
	save(m.v, inoKey(keyLoggedInode, ino), func(w *writer) {
		w.uint(i.entries)
		w.str(i.node)
		w.uint(i.promised)
		w.uint(i.published)
		w.uint(i.removedBy)
		w.bool(i.shared)
	})
}

// ownedBy returns i as it is after a change by a node.
func (i loggedInode) ownedBy(node string) loggedInode {
	if i.node == node {
		return i
	}
	return loggedInode{entries: i.entries, node: node, shared: i.entries > 0}
}
