package userfs

import (
	"context"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/login"
	"github.com/spokefs/spokefs/fabric/memfs"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// jail returns the views of a user who sees all, and of one who sees only the portal "jail", which is /all/jail. Each
// file's content is its path.
func jail(t testing.TB) (all, jailed FS) {
	store, ctx := memfs.New(0o777, nil), context.Background()
	store.Show("all", fabric.RootIno, fabric.Policy{})
	tree := NewTree(store, "sftp", nil)
	all, jailed = tree.As(&login.User{UID: 1}), tree.As(&login.User{UID: 1, Portals: []string{"jail"}})
	_, err := all.MkdirAll(ctx, "all/jail/a/b")
	must(t, err)
	for _, name := range []string{"all/secret", "all/jail/top", "all/jail/a/b/deep"} {
		_, _, err := all.Put(ctx, name, strings.NewReader(name), fabric.Cond{})
		must(t, err)
	}
	root, err := all.Stat(ctx, "all/jail")
	must(t, err)
	store.Show("jail", root.Attr.Ino, fabric.Policy{})
	return all, jailed
}

func link(fs FS, name, target string) error {
	_, err := fs.Make(context.Background(), name, fabric.NodeSpec{Type: fabric.TypeSymlink, Mode: 0o777, Target: target})
	return err
}

func read(fs FS, name string) (string, error) {
	f, err := fs.Open(context.Background(), name, os.O_RDONLY, 0)
	if err != nil {
		return "", err
	}
	defer f.Close()
	content, err := io.ReadAll(io.NewSectionReader(f, 0, 100))
	return string(content), err
}

func TestLinks(t *testing.T) {
	for _, c := range []struct {
		target, rest, want string // jail/a/link points to target, and rest follows it in the path
		code               fabric.Code
	}{
		{"b/deep", "", "all/jail/a/b/deep", fabric.OK},
		{"./b//../../top", "", "all/jail/top", fabric.OK},
		{"..", "/a/link/top", "all/jail/top", fabric.OK},
		{"/jail", "/top", "all/jail/top", fabric.OK},
		{"..", "", "", fabric.IsDir},
		{"../..", "/secret", "", fabric.Denied},
		{"/jail/../secret", "", "", fabric.Denied},
		{"/all/secret", "", "", fabric.Denied},
		{"/", "/all/secret", "", fabric.Denied},
		{"../.spokefs", "", "", fabric.Denied},
		{"../top/..", "/top", "", fabric.NotDir},
		{"missing/..", "/b/deep", "", fabric.NotExist},
		{"link", "", "", fabric.Loop},
	} {
		_, jailed := jail(t)
		must(t, link(jailed, "jail/a/link", c.target))
		if got, err := read(jailed, "jail/a/link"+c.rest); got != c.want || fabric.CodeOf(err) != c.code {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
}

func FuzzNoPathLeavesThePortal(f *testing.F) {
	f.Add("../..", "jail/a/link/secret")
	f.Add("/jail/a/b/../../..", "jail/a/link/secret")
	f.Add("b", "jail/../all/secret")
	f.Fuzz(func(t *testing.T, target, name string) {
		all, jailed := jail(t)
		link(jailed, "jail/a/link", target)
		if got, _ := read(jailed, name); got == "all/secret" {
			t.Error("the file was read")
		}
		jailed.Put(t.Context(), name, strings.NewReader("changed"), fabric.Cond{})
		jailed.RemoveAll(t.Context(), name)
		if got, err := read(all, "all/secret"); got != "all/secret" {
			t.Errorf("the file was changed: %q, %v", got, err)
		}
	})
}

func TestAFailedOverwriteLosesNoSource(t *testing.T) {
	all, _ := jail(t)
	must(t, all.SetAttr(t.Context(), "all/jail/a/b", fabric.SetAttr{Set: fabric.SetMode, Mode: 0o555}))
	if _, err := all.Rename(t.Context(), "all/jail/top", "all/jail/a", Anything); fabric.CodeOf(err) != fabric.Denied {
		t.Errorf("got %v", err)
	}
	for _, name := range []string{"all/jail/top", "all/jail/a/b/deep"} {
		if got, err := read(all, name); got != name {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}
