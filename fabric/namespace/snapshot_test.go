package namespace

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/internal/golden"
)

// records is what a view has of the tree, in text.
func records(v kv.View) (out []string) {
	for _, kind := range []byte("cdilx") {
		for k, p := range v.Scan([]byte{kind}, []byte{kind + 1}) {
			out = append(out, fmt.Sprintf("%q=%q", k, p))
		}
	}
	return out
}

// below is what readers find below a directory: all that clients could see, but inode numbers.
func below(t *testing.T, v kv.View, dir fabric.Ino) (out []string) {
	byName, _ := ListByName(v, dir, "", 1<<20)
	for from := fabric.Cookie(0); ; {
		page, eof := ListByCookie(v, dir, from, 3)
		for _, e := range page {
			from = e.Cookie
			n, ok := GetInode(v, e.Inode.Ino)
			if !ok {
				t.Fatalf("entry %q of %#x names nothing", e.Name, uint64(dir))
			}
			if n.Ino.Snapshot() != dir.Snapshot() || n.Type == fabric.TypeDir && n.Parent != dir {
				t.Fatalf("entry %q of %#x is %#x, in %#x", e.Name, uint64(dir), uint64(n.Ino), uint64(n.Parent))
			}
			if !slices.ContainsFunc(byName, func(b Dirent) bool { return b.Name == e.Name && b.Inode.Ino == n.Ino }) {
				t.Fatalf("entry %q of %#x is not found by name", e.Name, uint64(dir))
			}
			n.Ino, n.Parent = n.Ino.Live(), n.Parent.Live()
			out = append(out, fmt.Sprintf("%s %d %+v", e.Name, e.Cookie, n))
			if n.Type == fabric.TypeDir {
				out = append(out, below(t, v, e.Inode.Ino)...)
			}
		}
		if eof {
			return append(out, fmt.Sprint(len(byName)))
		}
	}
}

// pictures remembers what snapshots showed when they were taken.
type pictures struct {
	w       *world
	n       int
	records map[string][]string
	tree    map[string][]string
}

// step takes, drops or sweeps.
func (p *pictures) step() {
	w := p.w
	switch w.rng.IntN(6) {
	case 0, 1:
		p.n++
		name := fmt.Sprint("s", p.n)
		p.records[name], p.tree[name] = records(w.v), below(w.t, w.v, fabric.RootIno)
		if r := w.apply(Command{Ops: []Op{&TakeSnapshot{Name: name, Root: fabric.RootIno}}}); r.Ops[0].Code != fabric.OK {
			w.t.Fatal("take", name, r.Ops[0].Code)
		}
	case 2:
		all := slices.Collect(Snapshots(w.v))
		if len(all) == 0 {
			return
		}
		name := all[w.rng.IntN(len(all))].Name
		delete(p.records, name)
		if r := w.apply(Command{Ops: []Op{&DropSnapshot{Name: name}}}); r.Ops[0].Code != fabric.OK {
			w.t.Fatal("drop", name, r.Ops[0].Code)
		}
	default:
		r := w.apply(Command{Ops: []Op{&SweepSnapshot{Max: uint32(1 + w.rng.IntN(8))}}})
		if c := r.Ops[0].Code; c != fabric.OK && c != fabric.NotExist {
			w.t.Fatal("sweep", c)
		}
	}
}

// check compares each snapshot with its picture.
func (p *pictures) check() {
	w, found := p.w, 0
	for s := range Snapshots(w.v) {
		found++
		if got := records(&snapshotView{w.v, s}); !reflect.DeepEqual(got, p.records[s.Name]) {
			w.t.Fatalf("%s had\n%q\nand has\n%q", s.Name, p.records[s.Name], got)
		}
		if got := below(w.t, WithPast(w.v), fabric.RootIno.In(s.Number)); !reflect.DeepEqual(got, p.tree[s.Name]) {
			w.t.Fatalf("%s showed\n%q\nand shows\n%q", s.Name, p.tree[s.Name], got)
		}
	}
	if found != len(p.records) {
		w.t.Fatalf("%d snapshots of %d", found, len(p.records))
	}
}

// TestSimSnapshots runs random commands between taking, dropping and sweeping snapshots, and
// compares what each shows with what there was when it was taken. SPOKEFS_SEED replays a seed.
func TestSimSnapshots(t *testing.T) {
	seeds(t, 6, func(t *testing.T, seed uint64) {
		w := newWorld(t, seed)
		p := &pictures{w: w, records: map[string][]string{}, tree: map[string][]string{}}
		for i := range 300 {
			c := w.clients[w.rng.IntN(len(w.clients))]
			switch w.rng.IntN(10) {
			case 0:
				p.step()
			case 1:
				if w.rng.IntN(4) == 0 {
					w.end(c)
				}
			default:
				w.send(c, w.op(c))
			}
			if i%25 == 0 {
				p.check()
			}
		}
		p.check()
		w.finish()
		for range p.records { // the room comes back with the last of them
			for s := range Snapshots(w.v) {
				w.apply(Command{Ops: []Op{&DropSnapshot{Name: s.Name}}})
				break
			}
		}
		for k := range w.v.Scan([]byte{keySnapshot, 0}, []byte{keyKeptBy + 1}) {
			t.Fatalf("%q is left of snapshots that are gone", k)
		}
	})
}

// TestSnapshotDir looks at what a directory shows of its past, and that nobody can change it.
func TestSnapshotDir(t *testing.T) {
	w := newWorld(t, 1)
	c := w.clients[0]
	do := func(o Op) OpResult {
		t.Helper()
		c.seq[0]++
		return w.apply(Command{From: Origin{c.id, c.epoch, 0, c.seq[0]}, Ops: []Op{o}}).Ops[0]
	}
	mkdir := func(dir fabric.Ino, name string) fabric.Ino {
		return do(&Make{Dir: dir, Name: name, Spec: fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o755}}).Attr.Ino
	}
	own := func(o Op) fabric.Code { return w.apply(Command{Ops: []Op{o}}).Ops[0].Code }
	a, b := mkdir(fabric.RootIno, "a"), mkdir(fabric.RootIno, "b")
	in := mkdir(a, "in")
	for _, o := range []*TakeSnapshot{{Name: "all", Root: fabric.RootIno}, {Name: "of a", Root: a}} {
		if code := own(o); code != fabric.OK {
			t.Fatal(o.Name, code)
		}
	}
	later := mkdir(a, "later")
	show := func(dir fabric.Ino) (names []string) {
		t.Helper()
		v := WithPast(w.v)
		list, _, ok := GetDentry(v, dir, fabric.SnapshotDir)
		if n, there := GetAttr(v, list); !ok || !there || n.Parent != dir {
			t.Fatalf("%#x has no list of snapshots", uint64(dir))
		}
		page, eof := ListByCookie(v, list, 0, 10)
		for _, e := range page {
			if ino, _, ok := GetDentry(v, list, e.Name); !ok || ino != e.Inode.Ino || ino != dir.In(ino.Snapshot()) {
				t.Errorf("%s of %#x is %#x", e.Name, uint64(dir), uint64(ino))
			}
			names = append(names, e.Name)
		}
		if !eof {
			t.Error("no end")
		}
		return names
	}
	for dir, want := range map[fabric.Ino]string{fabric.RootIno: "[all]", a: "[all of a]", b: "[all]", in: "[all of a]", later: "[]"} {
		if got := fmt.Sprint(show(dir)); got != want {
			t.Errorf("%#x shows %s, not %s", uint64(dir), got, want)
		}
	}
	past := a.In(1)
	for _, o := range []Op{
		&Make{Dir: past, Name: "x", Spec: fabric.NodeSpec{Type: fabric.TypeDir}}, &Remove{Dir: past, Name: "in", Kind: fabric.RemoveAny},
		&Make{Dir: a, Name: fabric.SnapshotDir, Spec: fabric.NodeSpec{Type: fabric.TypeDir}},
		&Rename{From: fabric.RootIno, Old: "b", To: past, Name: "b", Src: Expect{Unchecked: true}, Dst: Expect{Unchecked: true}},
		&Rename{From: a, Old: fabric.SnapshotDir, To: a, Name: "x", Src: Expect{Unchecked: true}, Dst: Expect{Unchecked: true}},
		&SetAttr{Ino: past, Set: fabric.SetAttr{Set: fabric.SetMode}}, &SetXattr{Ino: past, Name: "user.a"}, &Publish{Ino: past},
	} {
		if r := do(o); r.Code != fabric.ReadOnly {
			t.Errorf("%T in a snapshot: %v", o, r.Code)
		}
	}
	for o, want := range map[Op]fabric.Code{
		&TakeSnapshot{Name: "all", Root: fabric.RootIno}: fabric.Exist, &TakeSnapshot{Name: "x", Root: 999}: fabric.NotDir,
		&TakeSnapshot{Name: "a/b", Root: fabric.RootIno}: fabric.Invalid, &DropSnapshot{Name: "x"}: fabric.NotExist,
	} {
		if code := own(o); code != want {
			t.Errorf("%+v: %v, not %v", o, code, want)
		}
	}
}

// TestSnapshotRecordsAreAsWritten fixes the records that snapshots have.
func TestSnapshotRecordsAreAsWritten(t *testing.T) {
	w := newWorld(t, 1)
	for _, o := range []Op{
		&TakeSnapshot{Name: "a", Root: fabric.RootIno}, &TakeSnapshot{Name: "b", Root: fabric.RootIno, Auto: true}, &DropSnapshot{Name: "a"},
	} {
		w.apply(Command{Ops: []Op{o}})
	}
	c := w.clients[0]
	w.send(c, &Make{Dir: fabric.RootIno, Name: "d", Spec: fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o755}})
	var text strings.Builder
	for k, p := range w.v.Scan([]byte{keySnapshot}, []byte{keyKeptBy + 1}) {
		fmt.Fprintf(&text, "%x %x\n", k, p)
	}
	golden.Format(t, "testdata/snapshots-v1.golden", []byte(text.String()))
}
