package namespace

import (
	"fmt"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// Limits of steps.
const (
	MaxSteps  = 2048    // in one Reintegrate
	Allotment = 1 << 15 // numbers of one Allot
	// maxAllotments bounds those that a node has not used up; the oldest is given up. A node uses two at most.
	maxAllotments = 64
)

// Step is a change that a node has made by itself under W on all that it touches, and has answered (A23).
// The node (Predict) and later the hub (Reintegrate) run it through the same code at the same time stamp, so
// that both come to the same attributes and cookies.
type Step struct {
	// Number is one of those allotted to the node, and greater than that of the step before. An inode that the
	// step makes has it.
	Number uint64
	At     fabric.Time
	// Op is a Make with a name, a Link, Rename, Remove or SetAttr, with its Expects.
	Op Op
	// Base is the iver of Target before the step.
	Base uint64
	// Open: Target is open at the node, and is kept if it loses its last name (A30).
	Open bool
	// Marked: an inode that the step makes inherits the dirty mark of its directory (A26).
	Marked bool
}

// Made is the inode that the step makes, or 0.
func (s *Step) Made() fabric.Ino {
	if _, ok := s.Op.(*Make); ok {
		return fabric.Ino(s.Number)
	}
	return 0
}

// Target is the inode of which the step destroys something, a name or attributes, or 0.
func (s *Step) Target() fabric.Ino {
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

// Scene is the part of a namespace that one step touches. The zero value is empty.
type Scene struct{ v kv.Mem }

// Add puts an inode into the scene; next is the cookie of a directory's next entry.
func (sc *Scene) Add(a *fabric.Attr, next fabric.Cookie) {
	m := machine{v: &sc.v}
	m.put(&node{Inode: Inode{Attr: *a}, next: next})
}

// Bind puts an entry into the scene. Its inode must be added too.
func (sc *Scene) Bind(dir fabric.Ino, name string, ino fabric.Ino) {
	m := machine{v: &sc.v}
	m.bind(&node{Inode: Inode{Attr: fabric.Attr{Ino: dir}}}, name, ino)
}

// Predict gives the result that a step will have at the hub, and uses the scene up. The step must not move a
// directory, nor touch two trees, nor make an inode in one without credit: those depend on more than a scene has.
func (sc *Scene) Predict(s *Step) OpResult {
	m := machine{v: &sc.v, raw: &sc.v}
	m.sess.ID[0] = 1
	save(m.v, sessionKey(keySession, m.sess.ID), func(w *writer) { w.sessionRecord(&m.sess) })
	defer m.enter(s)()
	return m.apply(m.opOf(s), true)
}

// enter sets clock and next inode number to those of a step, until leave.
func (m *machine) enter(s *Step) (leave func()) {
	wall, next := m.c.wall, m.c.nextIno
	m.c.wall, m.c.nextIno, m.stepping = s.At, s.Number, true
	return func() { m.c.wall, m.c.nextIno, m.stepping = wall, next, false }
}

// opOf gives the op of a step as it is to be applied.
func (m *machine) opOf(s *Step) Op {
	var own []fabric.SessionID
	if s.Open {
		own = append(own, m.sess.ID)
	}
	switch o := s.Op.(type) {
	case *Make:
		c := *o
		c.WantW = false // it is inherited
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

// ledger is how far the steps of one node have come. It outlives the node's sessions, as its journal does.
type ledger struct {
	last     uint64       // the number of the newest step
	conflict uint64       // of the newest that met a conflict
	allotted []fabric.Ino // where allotments begin, ascending
}

func ledgerKey(node string) []byte { return append([]byte{keyLedger}, node...) }

func getLedger(v kv.View, node string) ledger {
	l, _ := load(v, ledgerKey(node), func(r *reader) ledger { return ledger{r.uint(), r.uint(), r.inos()} })
	return l
}

func (m *machine) putLedger(l *ledger) {
	for len(l.allotted) > maxAllotments || len(l.allotted) > 0 && uint64(l.allotted[0])+Allotment <= l.last {
		l.allotted = l.allotted[1:]
	}
	save(m.v, ledgerKey(m.sess.Node), func(w *writer) {
		w.uint(l.last)
		w.uint(l.conflict)
		w.inos(l.allotted)
	})
}

func (l *ledger) has(number uint64) bool {
	return slices.ContainsFunc(l.allotted, func(first fabric.Ino) bool { return number-uint64(first) < Allotment })
}

// LastStep is the number of the newest step of a node that was carried out, or 0.
func LastStep(v kv.View, node string) uint64 { return getLedger(v, node).last }

func (m *machine) allot() OpResult {
	first := m.c.nextIno
	if fabric.Ino(2*first).Snapshot() != 0 { // the upper half of all numbers is for inodes that exist
		return OpResult{Code: fabric.NoSpace}
	}
	m.c.nextIno += Allotment
	l := getLedger(m.v, m.sess.Node)
	l.allotted = append(l.allotted, fabric.Ino(first))
	m.putLedger(&l)
	return OpResult{Number: first}
}

func (m *machine) reintegrate(o *Reintegrate) (res OpResult) {
	l := getLedger(m.v, m.sess.Node)
	for i := range o.Steps {
		s := &o.Steps[i]
		switch {
		case s.Number <= l.last:
		case !l.has(s.Number): // allotted after the backup that the hub came out of
			l.conflict = s.Number
		case m.step(s):
			l.last = s.Number
		default:
			l.last, l.conflict = s.Number, s.Number
			m.setAside(s)
		}
		if s.Number == l.conflict {
			res.Number++
		}
	}
	m.putLedger(&l)
	return res
}

// step carries out a step, unless another node has changed what it rests on. That takes a W that was lost.
func (m *machine) step(s *Step) bool {
	if m.raced([]Op{s.Op}) != nil {
		return false
	}
	if n, ok := getNode(m.v, s.Target()); ok && !m.mayWrite(n, s.Base) {
		return false
	}
	leave := m.enter(s)
	res := m.apply(m.opOf(s), true)
	leave()
	if res.Code != fabric.OK {
		return false
	}
	if o, ok := s.Op.(*Make); ok {
		if res.Attr.Ino != s.Made() { // a file with its verifier was there
			return false
		}
		if m.hasW(o.Dir) {
			m.setW(m.sess.ID, s.Made())
		}
		if d, ok := GetDirtyMark(m.v, o.Dir); ok && s.Marked {
			m.putMark(s.Made(), d.Node, d.Hold)
		}
	}
	if request, ok := RequestOf(s.Op); ok {
		m.keep(m.bucket(), onceKey(m.bucket(), request, s.Op.opcode()), &res)
	}
	return true
}

// setAside deals with a step that met a conflict (A27). A name that it adds is parked, so that later steps
// and writes find their inode; what it takes away or overwrites stays. Versions move as the node has counted
// them: else another's change could be taken for this one.
func (m *machine) setAside(s *Step) {
	if frozen(s.Op) {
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
		m.store(n, o.Content)
		m.attach(dir, m.parkedName(dir, s, o.Name), n)
	case *Link:
		n, ok := getNode(m.v, o.Ino)
		if !ok || n.Type == fabric.TypeDir || n.Nlink == 0 || fabric.CheckName(o.Name) != fabric.OK {
			return
		}
		n.Nlink++
		m.put(n)
		dir := m.parkDir()
		m.attach(dir, m.parkedName(dir, s, o.Name), n)
	}
}

// ParkName is the directory in the root for what could not be put where it belongs.
const ParkName = ".spokefs-parked"

// ParkDir finds the directory for parked names; ino is 0 if it is yet to be made, under that name.
func ParkDir(v kv.View) (ino fabric.Ino, name string) {
	name = ParkName
	for i := 1; ; i++ {
		ino, _, ok := GetDentry(v, fabric.RootIno, name)
		if a, _ := GetAttr(v, ino); !ok || a.Type == fabric.TypeDir {
			return ino, name
		}
		name = fmt.Sprint(ParkName, i)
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

// parkedName gives a name that is free in dir, and tells what the step meant.
func (m *machine) parkedName(dir *node, s *Step, meant string) string {
	for n := s.Number; ; n++ {
		name := fmt.Sprintf("%x-%s", n, meant)
		name = name[:min(len(name), fabric.MaxName)]
		if _, _, taken := GetDentry(m.v, dir.Ino, name); !taken {
			return name
		}
	}
}

// attach gives n a free name in dir, whatever mode bits and quotas say.
func (m *machine) attach(dir *node, name string, n *node) {
	m.bind(dir, name, n.Ino)
	if n.Type == fabric.TypeDir {
		dir.Nlink++
	}
	m.changed(dir, &fabric.Change{})
}
