package starts_test

import (
	"math"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/internal/starts"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/startlist"
)

const alice, bob, staff = 1000, 1001, 50

// tree is a namespace of alice's, and a list that reads all of its files in order.
type tree struct {
	t    *testing.T
	hub  *local.Hub
	node *local.Spoke
	fs   fabric.FS
	inos map[string]fabric.Ino
	lib  starts.Library
}

var files = []string{
	"env/a", "env/b", "env/own", "env/staff", "env/private/c", "env/unlisted/d", "env/unlisted/e", "env/sub/f", "other/g",
}

func newTree(t *testing.T) *tree {
	tr := &tree{t: t, hub: local.NewHub(t), inos: map[string]fabric.Ino{".": fabric.RootIno}}
	tr.node = tr.hub.Default("writer")
	tr.fs = tr.node.Portal("main").As(fabric.Cred{UID: alice, GID: staff})
	for _, name := range files {
		f, err := tr.fs.Open(t.Context(), tr.make(name, fabric.TypeFile), fabric.OpenWrite)
		tr.must(err)
		_, _, err = f.Append(t.Context(), []byte("x"))
		tr.must(err)
		tr.must(f.Close(t.Context()))
	}
	for name, mode := range map[string]uint16{"env/own": 0o600, "env/staff": 0o640, "env/private": 0o700, "env/unlisted": 0o711} {
		tr.chmod(name, mode)
	}
	tr.lib.Add(starts.Prepare("a", listOf(files...)))
	return tr
}

func (tr *tree) must(err error) {
	tr.t.Helper()
	if err != nil {
		tr.t.Fatal(err)
	}
}

func (tr *tree) make(name string, kind fabric.Type) fabric.Ino {
	if tr.inos[name] == 0 {
		dir := tr.make(path.Dir(name), fabric.TypeDir)
		a, _, err := tr.fs.Make(tr.t.Context(), dir, path.Base(name), fabric.NodeSpec{Type: kind, Mode: 0o755})
		tr.must(err)
		tr.inos[name] = a.Ino
	}
	return tr.inos[name]
}

func (tr *tree) chmod(name string, mode uint16) {
	_, err := tr.fs.SetAttr(tr.t.Context(), tr.inos[name], fabric.SetAttr{Set: fabric.SetMode, Mode: mode})
	tr.must(err)
	tr.must(tr.node.FlushAll(tr.t.Context()))
}

func listOf(paths ...string) *startlist.List {
	l, places := &startlist.List{Names: []startlist.Name{{}}}, map[string]int32{".": 0}
	var placeOf func(name string) int32
	placeOf = func(name string) int32 {
		if _, ok := places[name]; !ok {
			dir := placeOf(path.Dir(name))
			places[name] = int32(len(l.Names))
			l.Names = append(l.Names, startlist.Name{Dir: dir, Name: path.Base(name)})
		}
		return places[name]
	}
	for _, name := range paths {
		l.Steps = append(l.Steps, startlist.Step{Op: startlist.Read, Name: placeOf(name), Len: 1})
	}
	return l
}

// shown returns all names in the answer to a query, in alphabetical order.
func (tr *tree) shown(q startlist.Query, limits namespace.Limits, recent ...string) string {
	q.Recent, q.MaxBytes = *listOf(recent...), math.MaxInt64
	r := starts.NewReader(namespace.WithPast(tr.hub.State()), &q, limits)
	m, ok := tr.lib.Find(&q, r.Reads(&q.Recent))
	if !ok {
		return ""
	}
	answer, err := r.Answer(m)
	tr.must(err)
	var names []string
	for _, n := range answer.Names[1:] {
		if names = append(names, n.Name); n.Ino != 0 && n.Ino.Snapshot() != q.Root.Snapshot() {
			tr.t.Errorf("%s has the inode %#x below the root %#x", n.Name, n.Ino, q.Root)
		}
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

func TestAnAnswerHasOnlyWhatItsUserCouldFindAndRead(t *testing.T) {
	tr := newTree(t)
	as := func(uid uint32, groups ...uint32) startlist.Query {
		return startlist.Query{Root: fabric.RootIno, UID: uid, GID: uid, Groups: groups}
	}
	inEnv := as(alice)
	inEnv.Root = tr.inos["env"]
	var none namespace.Limits
	onlyBob := namespace.Limits{UIDs: namespace.IDs{{First: bob, Last: bob}}, GIDs: namespace.IDs{{First: bob, Last: bob}}}
	const everything, public = "a b c d e env f g other own private staff sub unlisted", "a b env f g other sub"
	for name, c := range map[string]struct{ got, want string }{
		"the owner":                {tr.shown(as(alice), none, "env/a", "env/b"), everything},
		"root":                     {tr.shown(as(0), none, "env/a", "env/b"), everything},
		"another user":             {tr.shown(as(bob), none, "env/a", "env/b"), public},
		"a member of the group":    {tr.shown(as(bob, staff), none, "env/a", "env/b"), "a b env f g other staff sub"},
		"a user beyond the grant":  {tr.shown(as(alice), onlyBob, "env/a", "env/b"), public},
		"root beyond the grant":    {tr.shown(as(0), onlyBob, "env/a", "env/b"), public},
		"a group beyond the grant": {tr.shown(as(bob, staff), onlyBob, "env/a", "env/b"), public},
		"a portal of a directory":  {tr.shown(inEnv, none, "env/a", "env/b"), "a b c d e env f own private staff sub unlisted"},
		"a name that it knows":     {tr.shown(as(bob), none, "env/a", "env/unlisted/d"), "a b d env f g other sub unlisted"},
		"a file that is not its":   {tr.shown(as(bob), none, "env/a", "env/own"), ""},
		"a private directory":      {tr.shown(as(bob), none, "env/private/c", "env/a"), ""},
		"outside its portal":       {tr.shown(inEnv, none, "env/a", "other/g"), ""},
	} {
		if c.got != c.want {
			t.Errorf("%s is shown %q, want %q", name, c.got, c.want)
		}
	}
}

func TestAnAnswerInASnapshotLacksWhatHasBeenWithdrawnSince(t *testing.T) {
	tr := newTree(t)
	tr.hub.Snapshot(t.Context(), "v1", fabric.RootIno)
	q := startlist.Query{UID: bob, GID: bob}
	for s := range namespace.Snapshots(tr.hub.State()) {
		q.Root = tr.inos["env"].In(s.Number)
	}
	if got := tr.shown(q, namespace.Limits{}, "env/a", "env/b"); got != "a b env f sub" {
		t.Errorf("at first %q is shown", got)
	}
	tr.chmod("env/sub/f", 0o600)
	tr.chmod("env/own", 0o644)
	if got := tr.shown(q, namespace.Limits{}, "env/a", "env/b"); got != "a b env" {
		t.Errorf("after a chmod %q is shown", got)
	}
}
