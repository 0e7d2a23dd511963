package hubnode

import (
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
)

// The attributes of docs/internals/formats/s3-settings.md.
const (
	settingXattrs  = "trusted.spokefs.s3."
	objectACLXattr = settingXattrs + "acl"
)

func TestRestoreKeepsBucketsClosed(t *testing.T) {
	t.Parallel()
	n, ctx := startSingle(t), t.Context()
	root := func() fabric.FS {
		p, err := n.spoke.Site.Portal("main")
		must(t, err)
		return p.As(fabric.Root())
	}
	fs := root()
	set := func(ino fabric.Ino, name, value string) {
		if value != "" {
			must(t, fs.SetXattr(ctx, ino, settingXattrs+name, []byte(value), fabric.XattrAny))
		} else if err := fs.RemoveXattr(ctx, ino, settingXattrs+name); !errors.Is(err, fabric.NoXattr) {
			must(t, err)
		}
	}
	object := func(name string) fabric.Ino { return write(t, fs, fs.Root(), name, []byte("text")) }
	cases := []struct {
		ino            fabric.Ino
		name, backedUp string
		later          []string
		want           string
	}{
		{fs.Root(), "policy.deleted", "public", []string{""}, ""},
		{fs.Root(), "policy.narrowed", "public", []string{"less public", "", "private"}, "private"},
		{fs.Root(), "policy.untouched", "public", nil, "public"},
		{fs.Root(), "public-access-block.main", "", []string{"all"}, "all"},
		{fs.Root(), "acl.main", "public-read", []string{"private"}, "private"},
		{object("closed"), "acl", "public-read", []string{""}, ""},
		{object("opened later"), "acl", "", []string{"public-read"}, ""},
		{object("untouched"), "acl", "public-read", nil, "public-read"},
	}
	for _, c := range cases {
		set(c.ino, c.name, c.backedUp)
	}
	name := backUpAfterRecords(t, n)
	for _, c := range cases {
		for _, value := range c.later {
			set(c.ino, c.name, value)
		}
	}
	set(object("not in the backup"), "acl", "public-read")
	restoreSingle(t, n, name)
	fs = root()
	for _, c := range cases {
		value := make([]byte, 100)
		size, err := fs.Xattr(ctx, c.ino, settingXattrs+c.name, value)
		if err != nil && !errors.Is(err, fabric.NoXattr) || string(value[:size]) != c.want {
			t.Errorf("%s of inode %d is %q, want %q: %v", c.name, c.ino, value[:size], c.want, err)
		}
	}
}

func TestRestoreKeepsClosedWhatLostItsPath(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	n, ctx := startSingle(t), t.Context()
	must(t, n.SetPortal(ctx, system.Portal{Name: "nested", Namespace: "main", Path: "/above/nested"}))
	root := func() fabric.FS {
		p, err := n.spoke.Site.Portal("main")
		must(t, err)
		return p.As(fabric.Root())
	}
	fs, inos := root(), map[string]fabric.Ino{}
	inos["."] = fs.Root()
	for _, name := range []string{"acls", "replaced", "removed", "above", "plain", "private"} {
		inos[name] = makeDir(t, fs, fs.Root(), name)
	}
	for _, name := range []string{"acls/dir", "acls/dir/sub", "acls/busy", "above/nested"} {
		inos[name] = makeDir(t, fs, inos[path.Dir(name)], path.Base(name))
	}
	set := func(name, setting, value string) {
		must(t, fs.SetXattr(ctx, inos[name], settingXattrs+setting, []byte(value), fabric.XattrAny))
	}
	set("acls", "ownership.acls", `{"document":"ObjectWriter"}`)
	set("plain", "ownership.plain", `{"document":"BucketOwnerEnforced"}`)
	for _, name := range []string{"replaced", "removed", "above/nested"} {
		set(name, "policy."+path.Base(name), "public")
	}
	rename := func(from, to string, mode fabric.RenameMode) error {
		_, _, err := fs.Rename(ctx, inos[path.Dir(from)], path.Base(from), inos[path.Dir(to)], path.Base(to), mode)
		return err
	}
	remove := func(name string, kind fabric.RemoveKind) error {
		_, err := fs.Remove(ctx, inos[path.Dir(name)], path.Base(name), kind, fabric.Cond{})
		return err
	}
	cases := []struct {
		name   string
		change func(name string) error
		closed bool
	}{
		{"acls/untouched", func(string) error { return nil }, false},
		{"acls/refused", func(name string) error {
			if err := remove(name, fabric.RemoveDir); !errors.Is(err, fabric.NotDir) {
				t.Errorf("rmdir of a file: %v", err)
			}
			return nil
		}, false},
		{"acls/deleted", func(name string) error { return remove(name, fabric.RemoveFile) }, true},
		{"acls/uploaded", func(name string) error {
			made, _, err := fs.Make(ctx, inos["acls"], "", fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644})
			must(t, err)
			_, _, err = fs.Replace(ctx, made.Ino, inos["acls"], path.Base(name), fabric.Cond{})
			return err
		}, true},
		{"acls/moved", func(name string) error { return rename(name, "private/moved", fabric.RenameReplace) }, true},
		{"acls/overwritten", func(name string) error {
			write(t, fs, inos["private"], "new", nil)
			return rename("private/new", name, fabric.RenameReplace)
		}, true},
		{"acls/busy/deferred", func(name string) error {
			for i := range 100 { // a run of creates makes the spoke defer its ops in this directory
				makeDir(t, fs, inos["acls/busy"], fmt.Sprint(i))
			}
			write(t, fs, inos["acls/busy"], "new", nil)
			must(t, remove(name, fabric.RemoveFile))
			write(t, fs, inos["acls/busy"], "synced", nil)
			return nil
		}, true},
		{"acls/dir/sub/below", func(string) error { return rename("acls/dir", "private/dir", fabric.RenameReplace) }, true},
		{"replaced", func(name string) error { return rename(name, "replaced.old", fabric.RenameReplace) }, true},
		{"removed", func(name string) error { return remove(name, fabric.RemoveDir) }, true},
		{"above/nested", func(string) error { return rename("above", "above.old", fabric.RenameReplace) }, true},
		{"plain", func(name string) error { return rename(name, "plain.old", fabric.RenameReplace) }, false},
	}
	for _, c := range cases {
		if inos[c.name] == 0 {
			inos[c.name] = write(t, fs, inos[path.Dir(c.name)], path.Base(c.name), []byte("text"))
			set(c.name, "acl", "public-read")
		}
	}
	backup := backUpAfterRecords(t, n)
	for _, c := range cases {
		must(t, c.change(c.name))
	}
	restoreSingle(t, n, backup)
	fs = root()
	for _, c := range cases {
		names, err := fs.ListXattr(ctx, inos[c.name])
		must(t, err)
		closed := slices.Contains(names, settingXattrs+"public-access-block."+path.Base(c.name))
		if path.Dir(c.name) != "." && c.name != "above/nested" {
			closed = !slices.Contains(names, objectACLXattr)
		}
		if closed != c.closed {
			t.Errorf("%s has the attributes %q, want closed=%v", c.name, names, c.closed)
		}
	}
}

func makeDir(t *testing.T, fs fabric.FS, dir fabric.Ino, name string) fabric.Ino {
	a, _, err := fs.Make(t.Context(), dir, name, fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o755})
	must(t, err)
	return a.Ino
}

// backUpAfterRecords takes a backup whose restore repeats none of the earlier changes.
func backUpAfterRecords(t *testing.T, n *testNode) string {
	backedUp := time.Now().Truncate(time.Millisecond).Add(time.Millisecond)
	time.Sleep(time.Until(backedUp)) // a record of the backup's own millisecond is repeated too
	name, err := n.Backup(t.Context())
	must(t, err)
	return name
}

func restoreSingle(t *testing.T, n *testNode, backup string) {
	n.stop()
	must(t, os.RemoveAll(n.cfg.Hub.Data))
	_, err := Restore(t.Context(), *n.cfg.Hub, backup, thisMachine)
	must(t, err)
	n.start(t)
}
