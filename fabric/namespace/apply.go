package namespace

import (
	"encoding/binary"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/internal/invariant"
)

// machine holds the state of applying one command.
type machine struct {
	v     kv.View  // preserves overwritten records for snapshots
	raw   kv.View  // the same state, without that
	index uint64   // of the command in the log
	c     counters // loaded before the ops, and saved after them
	from  Origin   // zero for the hub itself
	sess  Session  // the sender's session; zero for the hub itself

	deferring bool // the op being applied is a deferred one
	inGroup   bool // it is in the group of an Ordered
	logging   bool // it goes into an undo log, which keeps what it removes

	// originals reads ahead for consecutive CopyFile ops, which change no file of a snapshot. Any other op sets it to nil.
	originals kv.View
}

// Apply executes a committed command, with the same result on every replica. A command whose session is gone changes
// nothing, and a repeated one returns its first result.
func Apply(v kv.View, index uint64, c Command) Result {
	sh, _ := load(v, []byte{keySnapshot}, (*reader).snapshotIndex)
	m := &machine{v: cowViewFor(v, sh.layers), raw: v, index: index, from: c.From}
	m.c, _ = load(v, []byte{keyCounters}, (*reader).counters)
	m.c.wall = max(m.c.wall, c.Wall)
	fromSession := c.From.Session != fabric.SessionID{}
	if fromSession {
		if res, done := m.admit(); done {
			return res
		}
	}
	if raced := m.raced(c.Ops); raced != nil {
		return Result{Verdict: Applied, Index: index, Ops: raced}
	}
	res := Result{Verdict: Applied, Index: index, Ops: make([]OpResult, len(c.Ops))}
	// The first ops may be refused or applied together. grouped counts them, and the others are applied one by one.
	grouped := copy(res.Ops, m.refuseIfEarly(c.Ops))
	if grouped == 0 {
		grouped = copy(res.Ops, m.applyGroup(c.Ops))
	}
	for i, o := range c.Ops {
		if i >= grouped {
			res.Ops[i] = m.applyOnce(o, fromSession)
		}
		if invariant.Enabled {
			m.assertContentStored(o, &res.Ops[i])
		}
	}
	save(v, []byte{keyCounters}, func(w *writer) { w.counters(&m.c) })
	if fromSession {
		m.remember(&res, grouped > 0)
	}
	return res
}

// admit checks the command's session, epoch and sequence number. If done, res is the final result.
func (m *machine) admit() (res Result, done bool) {
	s, ok := GetSession(m.v, m.from.Session)
	if !ok || s.Epoch != m.from.Epoch {
		return Result{Verdict: Dropped, Index: m.index}, true
	}
	m.sess = s
	if m.from.Slot >= Slots || m.from.Seq == 0 {
		return Result{Verdict: Refused, Index: m.index}, true
	}
	var last uint32
	if p, ok := m.v.Get(slotKey(s.ID, m.from.Slot)); ok {
		last = binary.BigEndian.Uint32(p)
	}
	switch {
	case m.from.Seq == last+1:
		return res, false
	case m.from.Seq > last+SlotSeqs:
		return Result{Verdict: Refused, Index: m.index}, true
	case m.from.Seq > last:
		return Result{Verdict: NotYet, Index: m.index}, true
	}
	p, ok := m.v.Get(resultKey(s.ID, m.from.Slot, m.from.Seq))
	if !ok {
		return Result{Verdict: Dropped, Index: m.index}, true
	}
	if len(p) == 0 {
		return Result{Verdict: ReadAgain, Index: m.index}, true
	}
	old, err := DecodeResult(p)
	if err != nil {
		damaged(resultKey(s.ID, m.from.Slot, m.from.Seq))
	}
	return old, true
}

// remember records the command's sequence number and its result for retries, unless the session has ended with the command. A result
// longer than MaxResult is left out unless keepLong is set, and a retry then gets ReadAgain.
func (m *machine) remember(res *Result, keepLong bool) {
	id := m.sess.ID
	if _, ok := GetSession(m.v, id); !ok {
		return
	}
	if invariant.Enabled {
		m.assertNextInSlot()
	}
	m.v.Set(slotKey(id, m.from.Slot), binary.BigEndian.AppendUint32(nil, m.from.Seq))
	p := AppendResult(nil, res)
	if len(p) > MaxResult && !keepLong {
		p = nil
	}
	m.v.Set(resultKey(id, m.from.Slot, m.from.Seq), p)
	if m.from.Seq > SlotSeqs {
		m.v.Delete(resultKey(id, m.from.Slot, m.from.Seq-SlotSeqs))
	}
}

// raced returns the results of a command if any of its ops has raced, and otherwise nil. It runs before any is applied.
func (m *machine) raced(ops []Op) []OpResult {
	if !slices.ContainsFunc(ops, m.opRaced) {
		return nil
	}
	out := make([]OpResult, len(ops))
	for i := range out {
		out[i] = OpResult{Code: fabric.Unavailable, Raced: true}
	}
	return out
}

// opRaced reports whether the state is no longer what the hub saw when it recalled the rights for an op.
func (m *machine) opRaced(o Op) bool {
	if ino, wanted, ok := LockAskedBy(o, m.sess.ID); ok {
		return len(GetLocks(m.v, ino).CachedAgainst(wanted)) > 0
	}
	if grant, ok := o.(*GrantW); ok {
		return slices.ContainsFunc(grant.Inos, func(ino fabric.Ino) bool {
			owner, ok := GetW(m.v, ino)
			return ok && owner != grant.Session
		})
	}
	return slices.ContainsFunc(FootprintOf(o).Entries, func(e Entry) bool {
		if e.Expect == nil || e.Expect.Unchecked {
			return false
		}
		ino, _, _ := GetDentry(m.v, e.Dir, e.Name)
		return ino != e.Expect.Ino
	})
}

// apply applies one op after the checks that all ops share. fromSession is false for the hub's own commands.
func (m *machine) apply(o Op, fromSession bool) OpResult {
	info := infoOf(o)
	if o.opcode() != opCopyFile {
		m.originals = nil
	}
	if !info.is(bySession) {
		if fromSession {
			return OpResult{Code: fabric.Denied}
		}
		return info.apply(m, o)
	}
	f := FootprintOf(o)
	switch {
	case !fromSession:
		return OpResult{Code: fabric.Invalid}
	case m.sess.ReadOnly && !info.is(readOnlyOK):
		return OpResult{Code: fabric.ReadOnly}
	case dirtyElsewhere(m.v, m.sess.Node, f.subjects()...):
		return OpResult{Code: fabric.Held}
	case !m.permitted(o, f.Who):
		return OpResult{Code: fabric.Denied}
	case f.frozen():
		return OpResult{Code: fabric.ReadOnly}
	}
	for _, e := range f.Entries { // even an op that fails tells its sender about the directory
		m.overtake(e.Dir, m.sess.Node)
	}
	return info.apply(m, o)
}

// init creates the namespace's Info and an empty root.
func (m *machine) init(o *Init) OpResult {
	if _, ok := GetInfo(m.v); ok {
		return OpResult{Code: fabric.Exist}
	}
	if o.Info.ReadOnly || o.Info.Name == "" {
		return OpResult{Code: fabric.Invalid}
	}
	save(m.v, []byte{keyInfo}, func(w *writer) { w.info(&o.Info) })
	m.c.nextIno = uint64(fabric.RootIno) + 1
	m.c.inodes = 1
	root := &node{next: fabric.FirstCookie}
	root.Attr = fabric.Attr{
		Ino: fabric.RootIno, Type: fabric.TypeDir, Mode: o.Mode & fabric.ModeAll, UID: o.UID, GID: o.GID, Nlink: 2,
		Atime: m.c.wall, Mtime: m.c.wall, Ctime: m.c.wall, Btime: m.c.wall, Iver: 1, Parent: fabric.RootIno,
	}
	m.put(root)
	return OpResult{Attr: root.Attr}
}

// put stores a node's record.
func (m *machine) put(n *node) { save(m.v, inoKey(keyInode, n.Ino), func(w *writer) { w.node(n) }) }

// touch increments an inode's change attribute and advances its ctime by at least 1 ns.
func (m *machine) touch(n *node) {
	n.Iver++
	n.Ctime = max(m.c.wall, n.Ctime+1)
}

// Init creates an empty namespace: its Info and the root directory. A second Init fails with Exist.
type Init struct {
	Info     Info
	UID, GID uint32
	Mode     uint16
}

func (*Init) opcode() Opcode { return opInit }

func (o *Init) put(w *writer) {
	w.info(&o.Info)
	w.uint(uint64(o.UID))
	w.uint(uint64(o.GID))
	w.uint(uint64(o.Mode))
}

func (o *Init) get(r *reader) { o.Info, o.UID, o.GID, o.Mode = r.info(), r.u32(), r.u32(), r.u16() }
