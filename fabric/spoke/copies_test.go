package spoke_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/fsutil"
)

// describe returns all that a restore keeps of a file.
func (s site) describe(path string) string {
	s.t.Helper()
	ctx, a := s.t.Context(), s.must(path)
	var content bytes.Buffer
	if err := fsutil.ReadFile(ctx, s.FS, path, &content); err != nil {
		s.t.Fatal(err)
	}
	note := make([]byte, 100)
	n, _ := s.Xattr(ctx, a.Ino, "user.note", note)
	return fmt.Sprintf("%v %d %d %d %q %q", a.Permissions(), a.Mtime, a.Size, a.Nlink, note[:n], content.Bytes())
}

func TestARestoreCopiesNewFilesInBulk(t *testing.T) {
	ctx, h := t.Context(), local.NewHub(t)
	live := site{h.Default("writer").Portal("main").As(fabric.Root()), t}
	other := site{h.Default("reader").Portal("main").As(fabric.Root()), t}
	dir := live.mkdir(live.Root(), "set", 0o755)
	files := map[string]string{"empty": "", "chunked": strings.Repeat("text", 50_000), "taken": "old", "ruled": "x", "program": "x"}
	for i := range 600 {
		files[fmt.Sprint(i)] = fmt.Sprint("file ", i)
	}
	for name, content := range files {
		live.put("set/"+name, content)
	}
	live.chmod("set/program", 0o4750)
	const rule = fabric.RulesXattrPrefix + "s3.acl"
	for path, xattr := range map[string]string{"set/program": "user.note", "set/ruled": rule} {
		if err := live.SetXattr(ctx, live.must(path).Ino, xattr, []byte("value"), fabric.XattrAny); err != nil {
			t.Fatal(err)
		}
	}
	snapshotPolicy(t, h, "v1", dir)
	live.mkdir(live.Root(), "copy", 0o755)
	live.put("copy/taken", "new")
	if _, err := other.walk("copy/empty"); fabric.CodeOf(err) != fabric.NotExist { // so it has the directory cached
		t.Fatal(err)
	}

	before := h.Status().Counts.Applied
	if err := fsutil.Restore(ctx, live.FS, "v1", "/set", "/copy"); err != nil {
		t.Fatal(err)
	}
	if commands := h.Status().Counts.Applied - before; commands > 30 {
		t.Errorf("%d files took %d commands", len(files), commands)
	}
	for name := range files {
		for _, s := range []site{live, other} {
			if got, want := s.describe("copy/"+name), s.describe("set/"+name); got != want {
				t.Errorf("%s is %.200s, want %.200s", name, got, want)
			}
		}
	}
	if _, err := live.Xattr(ctx, live.must("copy/ruled").Ino, rule, nil); err == nil {
		t.Error("an ACL has come back")
	}
}

func TestOnlyRootCopiesInBulk(t *testing.T) {
	h := local.NewHub(t)
	live, _ := furnish(t, h)
	live.chmod("set/open", 0o777)
	wanted := []fabric.Copy{{Name: "mine", Of: live.must(".snapshot/v1/set/d/f").Ino}}
	user := h.Default("reader").Portal("main").As(fabric.Cred{UID: stranger, GID: stranger})
	if made, err := fabric.MakeCopies(t.Context(), user, live.must("set/open").Ino, wanted); err != nil || made[0] != 0 {
		t.Errorf("made %v: %v", made, err)
	}
}

func TestARestoredFileIsNoNewerVersion(t *testing.T) {
	ctx := t.Context()
	live, _ := furnish(t, local.NewHub(t))
	replaced := func() int {
		preview, err := fsutil.Past{FS: live.FS}.Preview(ctx, "v1", "/set", "/set")
		if err != nil {
			t.Fatal(err)
		}
		return preview.Replaced
	}
	live.rm("set/d/f")
	if err := fsutil.Restore(ctx, live.FS, "v1", "/set", "/set"); err != nil || replaced() != 0 {
		t.Fatalf("after a restore, another would replace %d files: %v", replaced(), err)
	}
	restored := live.must("set/d/f")
	live.put("set/d/f", "public")
	if _, err := live.SetAttr(ctx, restored.Ino, fabric.SetAttr{Set: fabric.SetMtime, Mtime: restored.Mtime}); err != nil {
		t.Fatal(err)
	}
	if err := live.Sync(ctx, restored.Ino); err != nil || replaced() != 1 {
		t.Errorf("other content with the same time and size is not noticed: %v", err)
	}
}

func TestARestoreDoesNotWaitForEachRemovedFile(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, b *farSite) {
		const files = 320
		a.mkdir("set")
		for i := range files {
			a.add(fmt.Sprint("set/", i), "text")
		}
		a.sync(a.ino(fmt.Sprint("set/", files-1)))
		h.Snapshot(t.Context(), "v1", fabric.RootIno)
		for i := range files {
			a.must(a.remove(fmt.Sprint("set/", i)))
		}
		time.Sleep(100 * rtt)
		if took := trips(func() { b.must(fsutil.Restore(t.Context(), b.fs(), "v1", "/set", "/copy")) }); took > files/3 {
			t.Errorf("%d files took %d round trips", files, took)
		}
		if got := len(a.entries("copy")); got != files {
			t.Errorf("the copy has %d files", got)
		}
	})
}
