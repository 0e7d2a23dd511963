package namespace

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/internal/parkname"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/internal/golden"
)

const testWriter = 7

func (s *stepper) group(ops ...Op) []OpResult {
	s.from.Seq++
	results := Apply(s, 1, Command{From: s.from, Ops: ops}).Ops
	if results[0].Raced {
		s.from.Seq--
	}
	return results
}

func (s *stepper) asHub(ops ...Op) { Apply(s, 1, Command{Ops: ops}) }

func (s *stepper) file(name string) fabric.Ino {
	op := &Make{Dir: fabric.RootIno, Name: name, Spec: fabric.NodeSpec{Type: fabric.TypeFile}, WantW: true}
	return s.group(op, &Ordered{Writer: testWriter})[0].Attr.Ino
}

func (s *stepper) promise(name string) fabric.Ino {
	ino := s.file(name)
	s.do(&Ordered{Promises: []Promise{{Writer: testWriter, Ino: ino, Seq: 5}}})
	return ino
}

func publishOf(ino fabric.Ino, text string) *Publish {
	return &Publish{Ino: ino, Content: Content{Size: int64(len(text)), Used: int64(len(text)), Inline: []byte(text)}}
}

// namesBelow describes a tree without its park directory.
func namesBelow(v kv.View, dir fabric.Ino) string {
	var names []string
	entries, _ := ListByName(v, dir, "", 100)
	for _, e := range entries {
		if n, _ := GetInode(v, e.Inode.Ino); e.Name != ParkName {
			names = append(names, fmt.Sprintf("%s=%d%s(%s)", e.Name, n.Ino.Live(), n.Content.Inline, namesBelow(v, n.Ino)))
		}
	}
	return strings.Join(names, " ")
}

func TestUndoRecords(t *testing.T) {
	s := newStepper()
	old := s.file("last")
	next := s.promise("tmp")
	s.do(&KeepContent{Writer: testWriter, Ino: old, Data: []byte("old")})
	rename := &Rename{From: fabric.RootIno, Old: "tmp", To: fabric.RootIno, Name: "last", Src: Expect{Ino: next}, Dst: Expect{Ino: old}}
	s.group(rename, &Ordered{Writer: testWriter})
	s.asHub(&ExpireSession{ID: s.from.Session, Epoch: 1})
	golden.Format(t, "testdata/undo-v1.golden", []byte(s.records(keyNodeOrder, keyUndoEntry, keyLoggedInode, keyLostW)))
}

// Whatever follows a promise is in no snapshot, is undone by the loss, and stays after the publish.
func TestAnyChangesCanBeUndone(t *testing.T) {
	for seed := range uint64(60) {
		s, r := newStepper(), rand.New(rand.NewPCG(seed, 2))
		change := func() {
			for range 300 {
				op := s.anyOp(r)
				if link, ok := op.(*Link); !ok && !strings.Contains(fmt.Sprint(op), ParkName) || ok && link.Name == "a" {
					s.group([]Op{op, &Ordered{Writer: testWriter}, &Queues{}}[:2+seed/2%2]...) // as at versions 13 and 14
				}
			}
		}
		change()
		s.asHub(&TakeSnapshot{Name: "earlier", Root: fabric.RootIno})
		earlier := namesBelow(s, fabric.RootIno)
		promised := s.promise("promised")
		before := namesBelow(s, fabric.RootIno)
		change()
		want := namesBelow(s, fabric.RootIno)
		s.asHub(&TakeSnapshot{Name: "during", Root: fabric.RootIno})
		problems := Check(s)
		if seed%2 == 0 {
			s.group(publishOf(promised, ""), &Ordered{Published: []uint64{5}})
		} else {
			s.group(publishOf(promised, ""), &Ordered{Published: []uint64{4}})
			s.asHub(&ExpireSession{ID: s.from.Session, Epoch: 1}, &AcceptLoss{Inos: []fabric.Ino{promised}})
			want = before
		}
		for snapshot, want := range []string{want, earlier, before} {
			if got := namesBelow(WithPast(s), fabric.RootIno.In(uint16(snapshot))); got != want {
				t.Fatalf("seed %d: snapshot %d has\n%s, want\n%s", seed, snapshot, got, want)
			}
		}
		if problems = append(problems, Check(s)...); len(problems) > 0 || s.records(keyUndoEntry, keyLoggedInode) != "" {
			t.Fatalf("seed %d: %v; left: %s", seed, problems, s.records(keyUndoEntry, keyLoggedInode))
		}
	}
}

func TestAGroupWithARefusedPublishChangesNothing(t *testing.T) {
	s := newStepper()
	old := s.file("old")
	before := s.records(keyInode, keyDentry, keyInline, keyReplayCursor, keyCounters)
	removal := DeferredOp{Number: s.first, Op: &Remove{Dir: fabric.RootIno, Name: "old", Expect: Expect{Ino: old}}}
	res := s.group(&Reintegrate{Steps: []DeferredOp{removal}}, publishOf(old+1, "gone"), &Ordered{Steps: []StepOrder{{}}, Published: []uint64{1}})
	if res[0].Code != fabric.Unavailable || res[1].Code != fabric.Stale || res[2].Code != fabric.Stale {
		t.Errorf("the results are %v, %v and %v", res[0].Code, res[1].Code, res[2].Code)
	}
	if res := s.group(publishOf(old, "new"), &Ordered{}); res[0].Code != fabric.Invalid {
		t.Errorf("a group that does not describe its publish: %v", res[0].Code)
	}
	if s.records(keyInode, keyDentry, keyInline, keyReplayCursor, keyCounters) != before {
		t.Error("the records have changed")
	}
}

func TestAnUndoKeepsWhatItDisplacesAndListsWhatItTakesBack(t *testing.T) {
	s := newStepper()
	change := func(op Op) fabric.Ino { return s.group(op, &Ordered{Writer: testWriter}, &Queues{})[0].Attr.Ino }
	create := func(dir fabric.Ino, name string, kind fabric.Type) fabric.Ino {
		return change(&Make{Dir: dir, Name: name, Spec: fabric.NodeSpec{Type: kind}, WantW: true})
	}
	work := create(fabric.RootIno, "src", fabric.TypeDir)
	old := create(work, "old", fabric.TypeDir)
	token, notes, task := create(old, "token", fabric.TypeFile), create(work, "notes", fabric.TypeFile), create(work, "todo", fabric.TypeFile)
	lost := s.promise("checkpoint")
	before := namesBelow(s, fabric.RootIno)

	s.do(&KeepContent{Writer: testWriter, Ino: notes})
	s.group(publishOf(notes, "an hour of work"), &Ordered{Published: []uint64{6}})
	change(&Rename{From: work, Old: "todo", To: work, Name: "done", Src: Expect{Ino: task}})
	change(&Remove{Dir: old, Name: "token", Expect: Expect{Ino: token}})
	change(&Remove{Dir: work, Name: "old", Kind: fabric.RemoveDir, Expect: Expect{Ino: old}})
	create(create(work, "new", fabric.TypeDir), "marker", fabric.TypeFile)
	s.asHub(&ExpireSession{ID: s.from.Session, Epoch: 1})
	loss := &AcceptLoss{Inos: []fabric.Ino{lost}}
	_, paths := Undoes(s, "", loss)
	s.asHub(loss)
	for _, note := range paths {
		if note.Wanted(s) {
			s.asHub(note)
		}
	}

	var got []string
	for _, p := range ListParked(s, 100) {
		what := p.Content.Inline
		if last := p.Xattrs[len(p.Xattrs)-1]; last.Name == parkname.SkippedXattr {
			what = last.Value
		}
		got = append(got, fmt.Sprintf("%s(%s)", p.Original, what))
	}
	for searched := range 30 { // a search that is cut short shows a number, and never a wrong path
		for i, p := range listParked(s, 100, searched) {
			isRight := strings.HasPrefix(got[i], p.Original+"(")
			if !isRight && p.Original[0] != '#' || searched == 0 && i == 2 && isRight {
				t.Errorf("after %d names: %q, want %s", searched, p.Original, got[i])
			}
		}
	}
	want := "/src/new/marker() /src/new() /src/notes(an hour of work) /src/todo(rename to done) /src/old/token(removal) /src/old(removal)"
	if strings.Join(got, " ") != want || namesBelow(s, fabric.RootIno) != before || len(Check(s)) > 0 {
		t.Errorf("parked: %q; names: %s; problems: %v", got, namesBelow(s, fabric.RootIno), Check(s))
	}
}

// Another node's publish takes a file out of an undo only if it changes a file that has a name.
func TestAnUndoAfterAnotherNodesPublish(t *testing.T) {
	for _, c := range []struct {
		name              string
		removes, promises bool
		text              string // that the other node publishes
		want              string // the file's name after the undo
	}{
		{name: "repeated, of a renamed file", text: "old", want: "last"},
		{name: "repeated, of a removed file", removes: true, text: "old", want: "last"},
		{name: "of a removed file", removes: true, text: "new", want: "last"},
		{name: "of a removed file, after a promise", removes: true, promises: true, text: "new", want: "last"},
		{name: "of a renamed file", text: "new", want: "renamed"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newStepper()
			other := Origin{Session: fabric.SessionID{2}, Epoch: 2}
			s.asHub(&OpenSession{ID: other.Session, Node: "b"})
			asOther := func(ops ...Op) {
				other.Seq++
				if code := Apply(s, 1, Command{From: other, Ops: append(ops, &Queues{})}).Ops[0].Code; code != fabric.OK {
					t.Fatalf("%T: %v", ops[0], code)
				}
			}
			create := &Make{Dir: fabric.RootIno, Name: "last", Spec: fabric.NodeSpec{Type: fabric.TypeFile}}
			file := s.do(create).Attr
			first := publishOf(file.Ino, "old")
			first.Base = file.Iver
			asOther(first, &Ordered{Published: []uint64{1}})

			lost := s.promise("next")
			var change Op = &Rename{From: fabric.RootIno, Old: "last", To: fabric.RootIno, Name: "renamed", Src: Expect{Ino: file.Ino}}
			if c.removes {
				change = &Remove{Dir: fabric.RootIno, Name: "last", Expect: Expect{Ino: file.Ino}}
			}
			s.group(change, &Ordered{Writer: testWriter}, &Queues{})

			second := publishOf(file.Ino, c.text)
			second.Base = file.Iver
			if c.text != "old" {
				now, _ := GetAttr(s, file.Ino)
				second.Base = now.Iver
			}
			if c.promises {
				asOther(&Ordered{Promises: []Promise{{Writer: testWriter, Ino: file.Ino, Seq: 2, Base: second.Base}}})
			}
			asOther(second, &Ordered{Published: []uint64{2}})
			s.asHub(&ExpireSession{ID: s.from.Session, Epoch: 1}, &AcceptLoss{Inos: []fabric.Ino{lost}})

			if ino, _, _ := GetDentry(s, fabric.RootIno, c.want); ino != file.Ino || len(Check(s)) > 0 {
				t.Errorf("%s is not among %s; problems: %v", c.want, namesBelow(s, fabric.RootIno), Check(s))
			}
		})
	}
}
