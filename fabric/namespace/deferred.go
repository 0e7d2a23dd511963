package namespace

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/internal/parkname"
	"github.com/spokefs/spokefs/fabric/kv"
)

// Limits of deferred ops.
const (
	MaxSteps  = 2048    // in one Reintegrate
	Allotment = 1 << 15 // numbers of one Allot
	// maxRanges limits a node's unused number ranges; beyond it the oldest is dropped. A node uses at most two.
	maxRanges = 64
)

// DeferredOp is a change that a node has made and acknowledged by itself, under W on everything that it touches. The node
// (Predict) and later the hub (Reintegrate) run it through the same code with the same time stamp, so both get the same
// attributes and cookies. See "Deferred operations" in docs/internals/coherence.md.
type DeferredOp struct {
	// Number comes from the node's reserved ranges, and is greater than that of the previous op. It is also the number
	// of the inode that the op creates.
	Number uint64
	At     fabric.Time
	// Op is a Make with a name, a Link, Rename, Remove or SetAttr, with its Expects.
	Op Op
	// Base is the version of Target before the op.
	Base uint64
	// Open means that Target is open at the node, and must be pinned if it loses its last name.
	Open bool
	// Marked means that a new inode inherits the dirty marker of its directory.
	Marked bool
}

// Made returns the inode that the op creates, or 0.
func (s *DeferredOp) Made() fabric.Ino {
	if _, ok := s.Op.(*Make); ok {
		return fabric.Ino(s.Number)
	}
	return 0
}

// Target returns the inode whose name or attributes the op destroys, or 0.
func (s *DeferredOp) Target() fabric.Ino {
	switch o := s.Op.(type) {
	case *Rename:
		return o.Dst.Ino
	case *Remove:
		return o.Expect.Ino
	case *SetAttr:
		return o.Ino
	}
	return 0
}

// LocalView is the part of a namespace that one deferred op touches. The zero value is empty.
type LocalView struct{ v kv.Mem }

// Add adds an inode. next is the cookie of a directory's next entry.
func (sc *LocalView) Add(a *fabric.Attr, next fabric.Cookie) {
	m := machine{v: &sc.v}
	m.put(&node{Attr: *a, next: next})
}

// Bind adds an entry, whose inode must be added too.
func (sc *LocalView) Bind(dir fabric.Ino, name string, ino fabric.Ino) {
	m := machine{v: &sc.v}
	m.bind(&node{Ino: dir}, name, ino)
}

// Predict returns the result that a deferred op will have at the hub, and consumes the view. The op must not move a
// directory, touch two quota trees, or create an inode in a tree without a reservation, because those depend on more
// than the view has.
func (sc *LocalView) Predict(s *DeferredOp) OpResult {
	m := machine{v: &sc.v, raw: &sc.v}
	m.sess.ID[0] = 1
	save(m.v, sessionKey(keySession, m.sess.ID), func(w *writer) { w.sessionRecord(&m.sess) })
	defer m.enter(s)()
	return m.apply(m.opOf(s), true)
}

// enter sets the clock and the next inode number to those of a deferred op, until leave is called.
func (m *machine) enter(s *DeferredOp) (leave func()) {
	wall, next := m.c.wall, m.c.nextIno
	m.c.wall, m.c.nextIno, m.deferring = s.At, s.Number, true
	return func() { m.c.wall, m.c.nextIno, m.deferring = wall, next, false }
}

// opOf returns a deferred op in the form in which it is applied.
func (m *machine) opOf(s *DeferredOp) Op {
	var own []fabric.SessionID
	if s.Open {
		own = append(own, m.sess.ID)
	}
	switch o := s.Op.(type) {
	case *Make:
		c := *o
		c.WantW = false // W is inherited from the directory
		return &c
	case *Rename:
		c := *o
		c.Holders = append(own, o.Holders...)
		return &c
	case *Remove:
		c := *o
		c.Holders = append(own, o.Holders...)
		return &c
	}
	return s.Op
}

// replayCursor records how far one node's deferred ops have been applied. Like the node's journal, it outlives its
// sessions.
type replayCursor struct {
	last     uint64       // the ops up to this number are applied
	conflict uint64       // number of the newest op that met a conflict
	ranges   []fabric.Ino // starts of the reserved number ranges, ascending
	// ahead has the newest op of each queue that has overtaken another.
	ahead map[uint64]uint64
}

func replayCursorKey(node string) []byte { return append([]byte{keyReplayCursor}, node...) }

func getReplayCursor(v kv.View, node string) replayCursor {
	l, _ := load(v, replayCursorKey(node), func(r *reader) replayCursor {
		l := replayCursor{last: r.uint(), conflict: r.uint(), ranges: r.inos()}
		if len(r.p) > 0 {
			l.ahead = r.queueCursors()
		}
		return l
	})
	return l
}

func (m *machine) putReplayCursor(l *replayCursor) {
	for len(l.ranges) > maxRanges || len(l.ranges) > 0 && uint64(l.ranges[0])+Allotment <= l.last {
		l.ranges = l.ranges[1:]
	}
	save(m.v, replayCursorKey(m.sess.Node), func(w *writer) {
		w.uint(l.last)
		w.uint(l.conflict)
		w.inos(l.ranges)
		if len(l.ahead) > 0 {
			w.queueCursors(l.ahead)
		}
	})
}

func (l *replayCursor) has(number uint64) bool {
	return slices.ContainsFunc(l.ranges, func(first fabric.Ino) bool { return number-uint64(first) < Allotment })
}

func (m *machine) allot(*Allot) OpResult {
	first := m.c.nextIno
	if fabric.Ino(2*first).Snapshot() != 0 { // the upper half of all numbers is for inodes that exist
		return OpResult{Code: fabric.NoSpace}
	}
	m.c.nextIno += Allotment
	l := getReplayCursor(m.v, m.sess.Node)
	l.ranges = append(l.ranges, fabric.Ino(first))
	m.putReplayCursor(&l)
	return OpResult{Number: first}
}

// applyDeferred applies a deferred op, unless another node has changed what it depends on. That can happen only after W
// was lost.
func (m *machine) applyDeferred(s *DeferredOp, writer uint64) bool {
	if m.raced([]Op{s.Op}) != nil {
		return false
	}
	if n, ok := getNode(m.v, s.Target()); ok && !m.mayWrite(n, s.Base) {
		return false
	}
	leave := m.enter(s)
	res := m.undoably(writer, s.Op, func() OpResult { return m.apply(m.opOf(s), true) })
	leave()
	if res.Code != fabric.OK {
		return false
	}
	if o, ok := s.Op.(*Make); ok {
		if res.Attr.Ino != s.Made() { // a file with the same create verifier already existed
			return false
		}
		if m.hasW(o.Dir) {
			m.setW(m.sess.ID, s.Made())
		} else if m.inGroup {
			m.noteLostW(m.sess.Node, s.Made())
		}
		if d, ok := GetDirtyMark(m.v, o.Dir); ok && s.Marked {
			m.putMarker(s.Made(), d.Node, d.Hold)
		}
	}
	if request, ok := RequestOf(s.Op); ok {
		m.storeRequestResult(m.period(), requestKey(m.period(), request, s.Op.opcode()), &res)
	}
	return true
}

// parkConflict handles a deferred op that met a conflict. A name that it adds is parked, so that later ops and writes
// find their inode. What it would remove or overwrite stays. Versions advance as the node counted them, or another
// node's change could be mistaken for this one.
func (m *machine) parkConflict(s *DeferredOp) {
	if FootprintOf(s.Op).frozen() {
		return
	}
	for _, ino := range Subjects(s.Op) {
		if n, ok := getNode(m.v, ino); ok && ino.Snapshot() == 0 {
			m.touch(n)
			m.put(n)
		}
	}
	switch o := s.Op.(type) {
	case *Make:
		if fabric.CheckName(o.Name) != fabric.OK || checkSpec(o) != fabric.OK {
			return
		}
		o = m.confined(o)
		dir := m.parkDir()
		leave := m.enter(s)
		n := m.newNode(o, dir)
		leave()
		m.storeContent(n, o.Content)
		m.attach(dir, m.parkedName(dir, s.Number, o.Name), n)
	case *Link:
		n, ok := getNode(m.v, o.Ino)
		if !ok || n.Type == fabric.TypeDir || n.Nlink == 0 || fabric.CheckName(o.Name) != fabric.OK {
			return
		}
		n.Nlink++
		m.put(n)
		dir := m.parkDir()
		m.attach(dir, m.parkedName(dir, s.Number, o.Name), n)
	}
}

// ParkName is the directory in the root that receives parked files and names.
const ParkName = parkname.First

// ParkDir finds the directory for parked names. If ino is 0, it must be created under the returned name.
func ParkDir(v kv.View) (ino fabric.Ino, name string) {
	for i := 0; ; i++ {
		name = parkname.Candidate(i)
		ino, _, ok := GetDentry(v, fabric.RootIno, name)
		if a, _ := GetAttr(v, ino); !ok || a.Type == fabric.TypeDir {
			return ino, name
		}
	}
}

func (m *machine) parkDir() *node {
	ino, name := ParkDir(m.v)
	if dir, ok := getNode(m.v, ino); ok {
		return dir
	}
	root, _ := getNode(m.v, fabric.RootIno)
	dir := m.newNode(&Make{Name: name, Spec: fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o700}}, root)
	m.put(dir)
	m.attach(root, name, dir)
	return dir
}

// parkedName returns an unused name in dir that shows what the op intended.
func (m *machine) parkedName(dir *node, number uint64, meant string) string {
	for n := number; ; n++ {
		name := numberedName(n, meant)
		if _, _, taken := GetDentry(m.v, dir.Ino, name); !taken {
			return name
		}
	}
}

// attach links n under an unused name in dir, regardless of mode bits and quotas.
func (m *machine) attach(dir *node, name string, n *node) {
	m.bind(dir, name, n.Ino)
	if n.Type == fabric.TypeDir {
		dir.Nlink++
	}
	m.changed(dir, &fabric.Change{})
}

// Allot reserves Allotment numbers for the node's deferred ops, starting at the result's Number.
type Allot struct{}

func (*Allot) opcode() Opcode { return opAllot }
func (*Allot) put(*writer)    {}
func (*Allot) get(*reader)    {}

// NextCookie returns the cookie of a directory's next entry, and changes nothing.
type NextCookie struct{ Dir fabric.Ino }

func (*NextCookie) opcode() Opcode  { return opNextCookie }
func (o *NextCookie) put(w *writer) { w.uint(uint64(o.Dir)) }
func (o *NextCookie) get(r *reader) { o.Dir = fabric.Ino(r.uint()) }

// Reintegrate applies deferred ops in order, each once, whichever session sends them. The result's Number is how
// many met a conflict. Of ops that were applied before, only the last conflict is counted.
type Reintegrate struct{ Steps []DeferredOp }

func (*Reintegrate) opcode() Opcode { return opReintegrate }

func (o *Reintegrate) put(w *writer) {
	w.uint(uint64(len(o.Steps)))
	for i := range o.Steps {
		w.deferredOp(&o.Steps[i])
	}
}

func (o *Reintegrate) get(r *reader) {
	n := r.count(1)
	if n > MaxSteps {
		r.fail()
		return
	}
	for range n {
		o.Steps = append(o.Steps, r.deferredOp())
	}
}

func (m *machine) nextCookie(o *NextCookie) OpResult {
	dir, code := m.dir(o.Dir, &fabric.Change{})
	if code != fabric.OK {
		return OpResult{Code: code}
	}
	return OpResult{Cookie: dir.next}
}

// AppendStep encodes a deferred op for its node's journal.
func AppendStep(dst []byte, s *DeferredOp) []byte {
	return encode(dst, func(w *writer) { w.deferredOp(s) })
}

// DecodeStep decodes a deferred op. It returns Invalid if p is malformed.
func DecodeStep(p []byte) (DeferredOp, error) { return decode(p, "step", (*reader).deferredOp) }

func (w *writer) deferredOp(s *DeferredOp) {
	w.uint(s.Number)
	w.int(int64(s.At))
	w.uint(s.Base)
	w.bool(s.Open)
	w.bool(s.Marked)
	w.u8(uint8(s.Op.opcode()))
	s.Op.put(w)
}

func (r *reader) deferredOp() DeferredOp {
	s := DeferredOp{Number: r.uint(), At: fabric.Time(r.int()), Base: r.uint(), Open: r.bool(), Marked: r.bool()}
	o := r.emptyOp()
	if o == nil || !infoOf(o).is(deferrable) {
		r.fail()
		return s
	}
	s.Op = o
	s.Op.get(r)
	return s
}
