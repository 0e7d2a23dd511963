package namespace

import (
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/golden"
)

// queued is a deferred op of a queue, by the position of its number in the allotment.
type queued struct {
	queue, position uint64
	op              Op
	running         bool
}

func mkfile(name string) *Make {
	return &Make{Dir: fabric.RootIno, Name: name, Spec: fabric.NodeSpec{Type: fabric.TypeFile}}
}

// send sends deferred ops, and returns the result of their Queues.
func (s *stepper) send(queues Queues, steps ...queued) OpResult {
	var batch Reintegrate
	for _, step := range steps {
		deferred := DeferredOp{Number: s.first + step.position, Op: step.op}
		if a, ok := GetAttr(s, deferred.Target()); ok {
			deferred.Base = a.Iver
		}
		batch.Steps = append(batch.Steps, deferred)
		queues.Steps = append(queues.Steps, QueuedStep{step.queue, step.running})
	}
	return s.group(&batch, &Ordered{Steps: make([]StepOrder, len(steps))}, &queues)[2]
}

// loseSession lets the hub expire the session, and opens the node's next one.
func (s *stepper) loseSession() {
	s.asHub(&ExpireSession{ID: s.from.Session, Epoch: s.from.Epoch})
	s.from = s.open(2, "a")
}

func (s *stepper) open(id byte, node string) Origin {
	session := fabric.SessionID{id}
	return Origin{Session: session, Epoch: Apply(s, 1, Command{Ops: []Op{&OpenSession{ID: session, Node: node}}}).Ops[0].Epoch}
}

func (s *stepper) asOtherNode(op Op) {
	from := s.open(3, "b")
	from.Seq = 1
	Apply(s, 1, Command{From: from, Ops: []Op{op}})
}

func TestQueuesOvertakeEachOtherAndApplyEachOpOnce(t *testing.T) {
	s := newStepper()
	early, late := queued{queue: 1, position: 0, op: mkfile("early")}, queued{queue: 2, position: 1, op: mkfile("late")}
	for _, steps := range [][]queued{{late}, {late}, {early, late}} {
		if res := s.send(Queues{}, steps...); res.Code != fabric.OK {
			t.Fatalf("%+v", res)
		}
	}
	if got := namesBelow(s, fabric.RootIno); got != "early=2() late=3()" {
		t.Error("the hub has", got)
	}
	s.send(Queues{Through: s.first + 1})
	if cursor := getReplayCursor(s, "a"); cursor.last != s.first+1 || len(cursor.ahead) > 0 {
		t.Errorf("the cursor is %+v", cursor)
	}
}

func TestWhichLateOpsAreApplied(t *testing.T) {
	const old = 2 // the inode
	read := func(s *stepper) { s.asHub(&ReadDirs{Node: "b", Dirs: []fabric.Ino{fabric.RootIno}}) }
	change := func(s *stepper) { s.asOtherNode(mkfile("other")) }
	removal := &Remove{Dir: fabric.RootIno, Name: "old", Expect: Expect{Ino: old}}
	for name, c := range map[string]struct {
		meanwhile        func(*stepper)
		op               Op
		running, applied bool
	}{
		"a removal of an ended job":         {func(*stepper) {}, removal, false, true},
		"that, after a read":                {read, removal, false, false},
		"a create after a read":             {read, mkfile("new"), false, true},
		"that, after a change":              {change, mkfile("new"), false, false},
		"a removal of a running job":        {change, removal, true, true},
		"a create of a name that is in use": {change, mkfile("other"), true, false},
	} {
		s := newStepper()
		s.send(Queues{}, queued{queue: 1, op: mkfile("old")})
		s.loseSession()
		c.meanwhile(s)
		before := s.records(keyInode, keyDentry, keyReplayCursor)
		res := s.send(Queues{}, queued{1, 1, c.op, c.running})
		changed := s.records(keyInode, keyDentry, keyReplayCursor) != before
		if changed != c.applied || (res.Code == fabric.OK) != c.applied {
			t.Errorf("%s: changed %v, with the result %+v", name, changed, res)
		}
	}
}

func TestTheNodeDecidesWhatReliesOnAFileThatAnotherHasRemoved(t *testing.T) {
	const shard = 2 // the inode
	s := newStepper()
	s.send(Queues{}, queued{queue: 1, position: 0, op: mkfile("shard")})
	s.loseSession()
	s.asHub(&ReadDirs{Node: "b", Dirs: []fabric.Ino{fabric.RootIno}})
	afterRead := s.records(keyLostW)
	s.asOtherNode(&Remove{Dir: fabric.RootIno, Name: "shard", Expect: Expect{Ino: shard}})
	golden.Format(t, "testdata/queues-v1.golden", []byte(afterRead+s.records(keyNodeOrder, keyReplayCursor)))

	marker := queued{1, 1, mkfile("marker"), true}
	if res := s.send(Queues{}, marker); res.Code != fabric.Fenced || res.Number != 1 || res.Attr.Ino != shard {
		t.Errorf("the hub does not name the shard: %+v", res)
	}
	if res := s.send(Queues{Known: []fabric.Ino{shard}}, marker); res.Code != fabric.OK {
		t.Errorf("the hub refuses what the node has decided: %+v", res)
	}
}
