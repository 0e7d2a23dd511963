package namespace

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/golden"
)

var staff = Limits{UIDs: IDs{{1000, 1999}}, GIDs: IDs{{100, 100}}}

// sender sends one op after the other in the session of s.
func (s *slots) sender() func(Op) OpResult {
	var seq uint32
	return func(o Op) OpResult {
		seq++
		return s.send(seq, o).Ops[0]
	}
}

func fileBy(who fabric.Cred, name string, mode uint16) *Make {
	return &Make{Dir: fabric.RootIno, Name: name, Who: who, Spec: fabric.NodeSpec{Type: fabric.TypeFile, Mode: mode}}
}

// goldenRecords compares the records of some kinds with a golden file.
func (s *slots) goldenRecords(t *testing.T, name string, kinds ...byte) {
	golden.Format(t, "testdata/"+name, []byte(s.records(kinds...)))
}

func (s *slots) records(kinds ...byte) string {
	var text strings.Builder
	for _, kind := range kinds {
		for k, p := range s.v.Scan([]byte{kind}, []byte{kind + 1}) {
			fmt.Fprintf(&text, "%x %x\n", k, p)
		}
	}
	return text.String()
}

func TestEveryCallerIsChecked(t *testing.T) {
	for _, o := range ops() {
		if reflect.ValueOf(o).Elem().FieldByName("Who").IsValid() && FootprintOf(o).Who == nil {
			t.Errorf("%T escapes the limits", o)
		}
	}
}

// A node that does not keep to its limits is kept to them, from the command after they were set.
func TestLimitsBindALiveSession(t *testing.T) {
	s := newSlots(t)
	do, root, ann := s.sender(), fabric.Root(), fabric.Cred{UID: 1000, GID: 100}
	closed, open, hers := do(fileBy(root, "closed", 0o664)).Attr, do(fileBy(root, "open", 0o4777)).Attr, do(fileBy(ann, "hers", 0o400)).Attr
	l := staff
	dir := do(mkdir("dir")).Attr
	l.Bytes = 10
	s.hub(&SetLimits{Spoke: "node", Index: 7, Limits: l}, &SetLimits{Spoke: "node", Index: 6})
	bytes := func(n int64) Content { return Content{Size: n, Used: n, Inline: make([]byte, n)} }
	for _, c := range []struct {
		what string
		op   Op
		want fabric.Code
	}{
		{"within", fileBy(ann, "a", 0), fabric.OK},
		{"as root", fileBy(root, "b", 0), fabric.Denied},
		{"another user", fileBy(fabric.Cred{UID: 2000, GID: 100}, "b", 0), fabric.Denied},
		{"another group", fileBy(fabric.Cred{UID: 1000, GID: 101}, "b", 0), fabric.Denied},
		{"one more group", fileBy(fabric.Cred{UID: 1000, GID: 100, Groups: []uint32{0}}, "b", 0), fabric.Denied},
		{"root removes", &Remove{Dir: fabric.RootIno, Name: "hers", Expect: Expect{Ino: hers.Ino}}, fabric.Denied},
		{"root's xattr", &SetXattr{Ino: closed.Ino, Name: "user.x"}, fabric.Denied},
		{"a disguise", &Rename{From: fabric.RootIno, Old: "dir", To: fabric.RootIno, Name: fabric.HiddenDir, Who: ann, Src: Expect{Ino: dir.Ino}}, fabric.Denied},
		{"given away", &SetAttr{Ino: hers.Ino, Who: ann, Set: fabric.SetAttr{Set: fabric.SetGID, GID: 5}}, fabric.Denied},
		{"root's content", &Publish{Ino: closed.Ino, Base: 1}, fabric.Fenced},
		{"the same by a clone", &Clone{Dst: closed.Ino, Base: 1}, fabric.Fenced},
		{"everybody's content", &Publish{Ino: open.Ino, Base: 1, Content: bytes(6)}, fabric.OK},
		{"a byte too many", &Publish{Ino: hers.Ino, Base: 1, Content: bytes(5)}, fabric.Quota},
		{"all that is left", &Publish{Ino: hers.Ino, Base: 1, Content: bytes(4)}, fabric.OK},
		{"its own limits", &SetLimits{Spoke: "node", Index: 9}, fabric.Denied},
	} {
		if got := do(c.op).Code; got != c.want {
			t.Errorf("%s: %v, want %v", c.what, got, c.want)
		}
	}
	if a, _ := GetAttr(&s.v, open.Ino); a.Mode != 0o777 {
		t.Errorf("root's program was written, and has mode %o", a.Mode)
	}
	if r := s.hub(&GrantW{Session: s.from.Session, Epoch: s.from.Epoch, Inos: []fabric.Ino{closed.Ino}}); r.Ops[0].Code != fabric.Denied {
		t.Errorf("W on root's file: %v", r.Ops[0].Code)
	}
	step := DeferredOp{Number: do(&Allot{}).Number, Op: fileBy(root, "step", 0o4755)}
	conflicts := do(&Reintegrate{Steps: []DeferredOp{step}}).Number
	if a, _ := GetAttr(&s.v, step.Made()); conflicts != 1 || a.UID != 1000 || a.GID != 100 || a.Mode != 0o755 {
		t.Errorf("root's step: %d conflicts, %+v", conflicts, a)
	}
	s.goldenRecords(t, "limits-v1.golden", keyLimits, keySession)

	s.hub(&Reborn{History: 2}, &SetLimits{Spoke: "node", Index: 1})
	if !GetAllowance(&s.v, "node").None() {
		t.Error("limits cannot be changed after a restore")
	}
}
