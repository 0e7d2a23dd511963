package matrix

import (
	"errors"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
)

func TestEveryProtocolShowsASnapshotsPortal(t *testing.T) {
	f := openFabric(t)
	east := f.site(t, "east")
	run := func(args ...string) string {
		t.Helper()
		out, err := f.Spokefs(append(args, "--socket", f.Hub.Socket())...)
		if err != nil {
			t.Fatalf("%s: %v: %s", args, err, out)
		}
		return string(out)
	}
	live := f.clients(t, east, "main")
	w, want := live["FUSE"], files{large: random(2<<20 + 17), foreign: random(300), "empty": {}}
	must(t, errors.Join(w.Mkdir("set"), w.Mkdir("set/dir")))
	for name, content := range want {
		must(t, w.Put("set/dir/"+name, content))
	}
	run("snapshot", "create", "main", "v1")
	run("portal", "create", "set", "--namespace", "main", "--snapshot", "v1", "--path", "/set", "--audit")
	must(t, errors.Join(w.Put("set/dir/"+foreign, random(200)), w.Remove("set/dir/"+large), w.Put("set/dir/later", nil)))
	if out := run("portal", "list"); !strings.Contains(out, "ro,audit,snapshot=v1") {
		t.Errorf("portal list:\n%s", out)
	}
	harness.Eventually(t, "the site has the portal", func() error { _, err := east.Admin.List(t.Context(), "set", "/"); return err })
	clients := f.clients(t, east, "set")
	harness.Eventually(t, "Samba has the share", func() error { _, err := clients["SMB"].List("dir"); return err })

	(&matrix{writers: clients}).check(t, "in the snapshot", clients, "dir", want, "later")
	for protocol, c := range clients {
		if c.Put("dir/new", random(1)) == nil || c.Remove("dir/empty") == nil {
			t.Errorf("%s changes a snapshot", protocol)
		}
	}
	f.awaitAccesses(t, "east fuse #1001@ read /set/dir/empty;", "east nfs #1001@127.0.0.1 list /set/dir;")

	run("snapshot", "remove", "main", "v1")
	run("snapshot", "create", "main", "v1")
	for protocol, c := range clients {
		harness.Eventually(t, protocol+" loses access", func() error {
			if _, err := c.Get("dir/" + foreign); err == nil {
				return errors.New("it still reads")
			}
			return nil
		})
	}
	run("portal", "update", "set", "--snapshot", "v1")
	harness.Eventually(t, "the new snapshot is shown", func() error { _, err := clients["S3"].Stat("dir/later"); return err })
}
