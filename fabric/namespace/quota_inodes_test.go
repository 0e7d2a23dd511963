package namespace

import (
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/golden"
)

// promising is a stepper that has credit for 10 inodes.
func promising(t *testing.T) *stepper {
	s := newStepper()
	Apply(s, 1, Command{Ops: []Op{&SetQuota{Dir: fabric.RootIno, Inodes: 81}}})
	for range 2 { // asking again brings no more
		if got := s.do(&ReserveInodes{Tree: fabric.RootIno, Inodes: 50}).Credit; got != 10 {
			t.Fatalf("credit for %d of 80 inodes", got)
		}
	}
	return s
}

func TestPromiseRecord(t *testing.T) {
	s := promising(t)
	golden.Format(t, "testdata/promises-v1.golden", []byte(s.records(keyReservations)))
	if problems := Check(s); len(problems) > 0 {
		t.Error(problems)
	}
}

func TestPromiseIsKeptUnderALowerQuota(t *testing.T) {
	s := promising(t)
	Apply(s, 1, Command{Ops: []Op{&SetQuota{Dir: fabric.RootIno, Inodes: 1}}})
	op := &Make{Dir: fabric.RootIno, Name: "f", Spec: fabric.NodeSpec{Type: fabric.TypeFile}}
	direct := s.do(op).Code
	conflicts := s.send(Queues{}, queued{op: op}).Number
	if left := s.do(&ReserveInodes{Tree: fabric.RootIno, Inodes: 50}).Credit; direct != fabric.Quota || conflicts != 0 || left != 9 {
		t.Errorf("at the hub: %v; as a step: %d conflicts, and %d inodes left", direct, conflicts, left)
	}
}

func TestPromisesEnd(t *testing.T) {
	id := newStepper().from.Session
	for name, ops := range map[string][]Op{
		"closed":    {&CloseSession{ID: id, Epoch: 1}},
		"reclaimed": {&ExpireSession{ID: id, Epoch: 1}, &SetQuota{Dir: fabric.RootIno, Inodes: 81}},
		"restored":  {&Reborn{History: 7}},
	} {
		s := promising(t)
		if Apply(s, 1, Command{Ops: ops}); s.records(keyReservations) != "" {
			t.Errorf("%s: %+v is left", name, getReservations(s))
		}
	}
}
