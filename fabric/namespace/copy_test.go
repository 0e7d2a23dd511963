package namespace

import (
	"fmt"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/fabric"
)

func TestWhatCopyFileRefuses(t *testing.T) {
	s := newSlots(t)
	do, root := s.sender(), fabric.Root()
	small := fileBy(root, "file", 0o600)
	small.Content = Content{Size: 6, Used: 6, Inline: []byte("secret")}
	file, dir := do(small).Attr.Ino, do(mkdir("dir")).Attr.Ino
	s.hub(&TakeSnapshot{Name: "v1", Root: fabric.RootIno})
	var number uint16
	for taken := range Snapshots(&s.v) {
		number = taken.Number
	}
	s.hub(&SetLimits{Spoke: "node", Index: 1, Limits: Limits{UIDs: IDs{{0, 1999}}, Bytes: 10}})
	copyOf := func(of fabric.Ino, name string, owner uint32, who fabric.Cred) Op {
		return &CopyFile{Dir: fabric.RootIno, Who: who, Copy: fabric.Copy{Name: name, Of: of, Permissions: fabric.Permissions{UID: owner}}}
	}
	for _, c := range []struct {
		what string
		op   Op
		want fabric.Code
	}{
		{"another user than root", copyOf(file.In(number), "copy", 1000, fabric.Cred{UID: 1000}), fabric.Denied},
		{"an owner beyond the grant", copyOf(file.In(number), "copy", 2000, root), fabric.Denied},
		{"a live file", copyOf(file, "copy", 0, root), fabric.Invalid},
		{"a directory", copyOf(dir.In(number), "copy", 0, root), fabric.Invalid},
		{"no name", copyOf(file.In(number), "", 0, root), fabric.Invalid},
		{"a missing snapshot", copyOf(file.In(number+1), "copy", 0, root), fabric.Stale},
		{"a name that is taken", copyOf(file.In(number), "dir", 0, root), fabric.Exist},
		{"a first copy", copyOf(file.In(number), "copy", 1000, root), fabric.OK},
		{"beyond the grant's bytes", copyOf(file.In(number), "second", 1000, root), fabric.Quota},
	} {
		if got := do(c.op).Code; got != c.want {
			t.Errorf("%s: %v, want %v", c.what, got, c.want)
		}
	}
}

// Copies read ahead, so one must not take what an earlier op of its command has changed for the snapshot's.
func TestACopyAfterAChangeInTheSameCommand(t *testing.T) {
	s := newSlots(t)
	root := fabric.Root()
	var files []fabric.Ino
	for i := range uint32(10) {
		files = append(files, s.send(1+i, fileBy(root, fmt.Sprint(i), 0o600)).Ops[0].Attr.Ino)
	}
	s.hub(&TakeSnapshot{Name: "v1", Root: fabric.RootIno})
	number := slices.Collect(Snapshots(&s.v))[0].Number
	first, last := files[0], files[9]
	before, _ := GetAttr(&s.v, last)

	results := s.send(11,
		&CopyFile{Dir: fabric.RootIno, Who: root, Copy: fabric.Copy{Name: "first", Of: first.In(number)}},
		&SetAttr{Ino: last, Who: root, Set: fabric.SetAttr{Set: fabric.SetMtime, Mtime: 12345}},
		&CopyFile{Dir: fabric.RootIno, Who: root, Copy: fabric.Copy{Name: "last", Of: last.In(number)}},
	).Ops
	if changed, copied := results[1], results[2]; changed.Code != fabric.OK || copied.Code != fabric.OK || copied.Attr.Mtime != before.Mtime {
		t.Errorf("the change: %v; the copy: %v, with the time %d instead of %d", changed.Code, copied.Code, copied.Attr.Mtime, before.Mtime)
	}
}
