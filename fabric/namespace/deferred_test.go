package namespace

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/internal/golden"
)

// stepper is a namespace with one session, which has W on the root and an allotment.
type stepper struct {
	kv.Mem
	from  Origin
	first uint64 // of the allotment
}

func newStepper() *stepper {
	s := &stepper{from: Origin{Session: fabric.SessionID{1}, Epoch: 1}}
	Apply(s, 1, Command{Wall: 5, Ops: []Op{&Init{Info: Info{Name: "n"}, Mode: 0o777}, &OpenSession{ID: s.from.Session, Node: "a"},
		&GrantW{Session: s.from.Session, Epoch: 1, Inos: []fabric.Ino{fabric.RootIno}}}})
	s.first = s.do(&Allot{}).Number
	return s
}

func (s *stepper) do(op Op) OpResult {
	s.from.Seq++
	return Apply(s, 1, Command{From: s.from, Ops: []Op{op}}).Ops[0]
}

// records returns those of some kinds, a line each.
func (s *stepper) records(kinds ...byte) string {
	var text strings.Builder
	for k, p := range s.Scan(nil, nil) {
		if slices.Contains(kinds, k[0]) {
			fmt.Fprintf(&text, "%x %x\n", k, p)
		}
	}
	return text.String()
}

func TestWriteBackRecords(t *testing.T) {
	s := newStepper()
	s.do(&MarkDirty{Inos: []fabric.Ino{fabric.RootIno}, Hold: time.Hour})
	op := &Make{Dir: fabric.RootIno, Name: "twice", Spec: fabric.NodeSpec{Type: fabric.TypeFile}}
	s.do(&Reintegrate{Steps: []DeferredOp{{Number: s.first, Op: op, Marked: true}, {Number: s.first + 1, Op: op}}})
	golden.Format(t, "testdata/writeback-v1.golden", []byte(s.records(keyDirty, keyReplayCursor)))
}

func TestKeepMarksKeepsToItsRange(t *testing.T) {
	s := newStepper()
	var inos, left []fabric.Ino
	for range 5 {
		inos = append(inos, s.do(&Make{Dir: fabric.RootIno, Spec: fabric.NodeSpec{Type: fabric.TypeFile}, WantW: true}).Attr.Ino)
	}
	s.do(&MarkDirty{Inos: inos})
	res := s.do(&KeepMarks{First: inos[1], Last: inos[3], Keep: inos[2:3]})
	for d := range DirtyMarks(s) {
		left = append(left, d.Ino)
	}
	if res.Number != 1 || !reflect.DeepEqual(left, []fabric.Ino{inos[0], inos[2], inos[4]}) {
		t.Errorf("kept %d; of %v are left %v", res.Number, inos, left)
	}
}

// anyOp returns an op for a step that may make no sense at all.
func (s *stepper) anyOp(r *rand.Rand) Op {
	ino := func() fabric.Ino {
		return []fabric.Ino{0, 1, 1, 1, fabric.RootIno.In(fabric.SnapshotNames), fabric.Ino(r.IntN(9)), fabric.Ino(r.IntN(40))}[r.IntN(7)]
	}
	entry := func() (dir fabric.Ino, name string, e Expect) {
		dir, name = ino(), []string{"a", "b", "c", "", "/", ParkName, strings.Repeat("n", fabric.MaxName)}[r.IntN(7)]
		if e.Ino, _, _ = GetDentry(s, dir, name); r.IntN(4) == 0 {
			e.Ino = ino()
		}
		return dir, name, e
	}
	dir, name, e := entry()
	to, other, dst := entry()
	return []Op{
		&Make{Dir: dir, Name: name, Spec: fabric.NodeSpec{Type: fabric.Type(r.IntN(4)), Verifier: 1}},
		&Link{Ino: ino(), Dir: dir, Name: name},
		&Remove{Dir: dir, Name: name, Kind: fabric.RemoveKind(r.IntN(2)), Expect: e},
		&Rename{From: dir, Old: name, To: to, Name: other, Mode: fabric.RenameMode(r.IntN(3)), Src: e, Dst: dst},
		&SetAttr{Ino: ino()},
	}[r.IntN(5)]
}

// Whatever steps a node sends, the namespace stays whole, and sending them again changes nothing.
func TestAnyStepsLeaveItWhole(t *testing.T) {
	checkAnySteps(t, func(s *stepper, steps []DeferredOp) {
		for _, step := range steps {
			reserved := step.Number < s.first+Allotment    // the hub keeps no record of others, and may list them twice
			for _, skip := range []bool{false, reserved} { // as a node sends an op again after its conflict
				order, queues := &Ordered{Steps: []StepOrder{{Skip: skip}}}, &Queues{Steps: []QueuedStep{{}}, Through: step.Number}
				if s.group(&Reintegrate{Steps: []DeferredOp{step}}, order, queues)[2].Code == fabric.OK {
					break
				}
			}
		}
	})
}

func checkAnySteps(t *testing.T, send func(*stepper, []DeferredOp)) {
	for seed := range uint64(50) {
		s, r := newStepper(), rand.New(rand.NewPCG(seed, 1))
		s.do(&MarkDirty{Inos: []fabric.Ino{fabric.RootIno}})
		var all []DeferredOp
		for i := range uint64(200) {
			step := DeferredOp{Number: s.first + i, Op: s.anyOp(r), Open: r.IntN(2) == 0, Marked: r.IntN(2) == 0}
			if r.IntN(20) == 0 {
				step.Number = s.first + Allotment + r.Uint64N(2) // another inode's, by now or later
			}
			all = append(all, step)
			send(s, all[i:])
		}
		before := s.records(keyInode, keyDentry)
		if send(s, all); s.records(keyInode, keyDentry) != before {
			t.Errorf("seed %d: steps had a second effect", seed)
		}
		if problems := Check(s); len(problems) > 0 {
			t.Errorf("seed %d: %v", seed, problems)
		}
	}
}
