package namespace

import (
	"reflect"
	"testing"

	"github.com/spokefs/spokefs/fabric"
)

// TestRequestAgain sends a caller's request again from another session, as after a restart of the
// node: it has one effect and the first answer, for two minutes.
func TestRequestAgain(t *testing.T) {
	s := newSlots(t)
	wall, id := fabric.Time(1e18), byte(1)
	from := s.from
	restart := func() {
		id++
		from = Origin{Session: fabric.SessionID{id}, Slot: 1}
		from.Epoch = s.hub(&OpenSession{ID: from.Session, Node: "node"}).Ops[0].Epoch
	}
	send := func(o Op) OpResult {
		from.Seq++
		s.index++
		return Apply(&s.v, s.index, Command{From: from, Wall: wall, Ops: []Op{o}}).Ops[0]
	}
	who := func(request byte) fabric.Cred { return fabric.Cred{Op: [16]byte{request}} }
	un := Expect{Unchecked: true}
	for i, o := range []Op{
		&Make{Dir: fabric.RootIno, Name: "d", Spec: fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o755}, Who: who(1)},
		&Make{Dir: fabric.RootIno, Name: "f", Spec: fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644}, Who: who(2), WantW: true},
		&Link{Ino: 3, Dir: fabric.RootIno, Name: "g", Who: who(3)},
		&Rename{From: fabric.RootIno, Old: "g", To: 2, Name: "g", Who: who(4), Src: un, Dst: un},
		&Remove{Dir: fabric.RootIno, Name: "f", Who: who(5), Expect: un},
		&Remove{Dir: fabric.RootIno, Name: "none", Who: who(6), Expect: un},
		&SetAttr{Ino: 2, Set: fabric.SetAttr{Set: fabric.SetMode, Mode: 0o700}, Who: who(7)},
	} {
		first := send(o)
		if want := map[bool]fabric.Code{true: fabric.NotExist}[i == 5]; first.Code != want || first.Again {
			t.Errorf("%T: %+v", o, first)
		}
		restart()
		before, _ := GetAttr(&s.v, fabric.RootIno)
		again := send(o)
		after, _ := GetAttr(&s.v, fabric.RootIno)
		first.Again, first.W = true, false // W went with the session
		if !reflect.DeepEqual(again, first) || before != after {
			t.Errorf("%T again:\n%+v, first\n%+v", o, again, first)
		}
	}
	mk := &Make{Dir: fabric.RootIno, Name: "d", Spec: fabric.NodeSpec{Type: fabric.TypeDir}, Who: who(1)}
	wall += 120e9
	if r := send(mk); !r.Again {
		t.Errorf("after 120 s: %+v", r)
	}
	wall += 60e9
	if r := send(mk); r.Again || r.Code != fabric.Exist {
		t.Errorf("after 180 s: %+v", r)
	}
	count := 0
	for range s.v.Scan([]byte{keyOnce}, []byte{keyOnce + 1}) {
		count++
	}
	if count != 1 {
		t.Errorf("%d results are kept, want the last one alone", count)
	}
	if bad := Check(&s.v); len(bad) != 0 {
		t.Errorf("fsck: %v", bad)
	}
}
