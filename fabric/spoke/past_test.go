package spoke_test

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/spoke"
)

const (
	owner    = 2001
	stranger = 2002
)

func (s site) chmod(path string, mode uint16) {
	s.t.Helper()
	set := fabric.SetAttr{Set: fabric.SetMode | fabric.SetUID | fabric.SetGID, Mode: mode, UID: owner, GID: owner}
	if _, err := s.SetAttr(s.t.Context(), s.must(path).Ino, set); err != nil {
		s.t.Fatal(err)
	}
}

// mv moves an entry into a directory.
func (s site) mv(path, dir string) {
	s.t.Helper()
	at := strings.LastIndexByte(path, '/')
	if _, _, err := s.Rename(s.t.Context(), s.must(path[:at]).Ino, path[at+1:], s.must(dir).Ino, path[at+1:], 0); err != nil {
		s.t.Fatal(err)
	}
}

func (s site) rm(path string) {
	s.t.Helper()
	if err := fsutil.RemoveAll(s.t.Context(), s.FS, path); err != nil {
		s.t.Fatal(err)
	}
}

func canRead(t *testing.T, p fabric.Portal, uid uint32, path string) bool {
	t.Helper()
	err := fsutil.ReadFile(t.Context(), p.As(fabric.Cred{UID: uid, GID: uid}), path, io.Discard)
	if err != nil && !errors.Is(err, fabric.Denied) {
		t.Fatalf("%s: %v", path, err)
	}
	return err == nil
}

// withdrawals change /set, which has the file d/f and the directories open and closed.
var withdrawals = []struct {
	name   string
	change func(site)
	stays  bool // readable for others
}{
	{"nothing", func(site) {}, true},
	{"removal", func(s site) { s.rm("set/d") }, true},
	{"read-only", func(s site) { s.chmod("set/d/f", 0o444) }, true},
	{"chmod", func(s site) { s.chmod("set/d/f", 0o600) }, false},
	{"chmod and back", func(s site) { s.chmod("set/d/f", 0o600); s.chmod("set/d/f", 0o644) }, true},
	{"chmod and removal", func(s site) { s.chmod("set/d/f", 0o600); s.rm("set/d/f") }, false},
	{"chmod of the parent", func(s site) { s.chmod("set/d", 0o700) }, false},
	{"chmod of the parent, and removal", func(s site) { s.chmod("set/d", 0o700); s.rm("set/d") }, false},
	{"chmod of the top", func(s site) { s.chmod("set", 0o700) }, false},
	{"file moved", func(s site) { s.mv("set/d/f", "set/open") }, true},
	{"file moved and removed", func(s site) { s.mv("set/d/f", "set/open"); s.rm("set/open") }, true},
	{"file hidden", func(s site) { s.mv("set/d/f", "set/closed") }, false},
	{"file hidden and removed", func(s site) { s.mv("set/d/f", "set/closed"); s.rm("set/closed") }, false},
	{"file moved, then hidden", func(s site) { s.mv("set/d/f", "set/open"); s.chmod("set/open", 0o700) }, false},
	{"parent hidden", func(s site) { s.mv("set/d", "set/closed") }, false},
}

func furnish(t *testing.T, h *local.Hub) (site, fabric.Policy) {
	live := site{h.Default("writer").Portal("main").As(fabric.Root()), t}
	dir := live.mkdir(live.Root(), "set", 0o755)
	for name, mode := range map[string]uint16{"d": 0o755, "open": 0o755, "closed": 0o700} {
		live.mkdir(dir, name, mode)
		live.chmod("set/"+name, mode)
	}
	live.put("set/d/f", "secret")
	live.chmod("set/d/f", 0o644)
	live.chmod("set", 0o755)
	return live, snapshotPolicy(t, h, "v1", dir)
}

func TestWithdrawnAccessIsWithdrawnInSnapshots(t *testing.T) {
	for _, w := range withdrawals {
		t.Run(w.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := local.NewHub(t)
				live, policy := furnish(t, h)
				writeCatalogue(t, h, policy)
				// The second has no room for a copy of the records.
				readers := []*local.Spoke{h.Default("reader"), h.Beside("small", spoke.Config{Inodes: 1, Entries: 64, Nodes: 1 << 20})}
				check := func(portal, path string, want bool) {
					for i, r := range readers {
						if !canRead(t, r.Portal(portal), owner, path) || canRead(t, r.Portal(portal), stranger, path) != want {
							t.Errorf("reader %d, %s:%s: want the owner to read, and others: %v", i, portal, path, want)
						}
					}
				}
				for _, r := range readers {
					showSet(t, r, policy)
				}
				check("main", ".snapshot/v1/set/d/f", true)
				check("set", "d/f", true)
				w.change(live)
				check("main", ".snapshot/v1/set/d/f", w.stays)
				time.Sleep(2 * time.Second)
				check("set", "d/f", w.stays)
			})
		})
	}
}

func TestARestoreGivesNoAccessBack(t *testing.T) {
	for _, w := range withdrawals {
		t.Run(w.name, func(t *testing.T) {
			h := local.NewHub(t)
			live, _ := furnish(t, h)
			w.change(live)
			p := h.Default("reader").Portal("main")
			for _, r := range [][3]string{{"/set/d/f", "/copy", "copy"}, {"/set", "/set", "set/d/f"}} {
				if err := fsutil.Restore(t.Context(), live.FS, "v1", r[0], r[1]); err != nil {
					t.Fatal(err)
				}
				if !canRead(t, p, owner, r[2]) || canRead(t, p, stranger, r[2]) != w.stays {
					t.Errorf("%s: want the owner to read, and others: %v", r[2], w.stays)
				}
			}
		})
	}
}

func TestAChmodReachesTheFileThatASaveHasReplaced(t *testing.T) {
	for name, c := range map[string]struct {
		removed, closed string
		mode            uint16
	}{
		"a saved file":                 {"set/d/f", "set/d/f", 0o600},
		"a file in a new directory":    {"set/d", "set/d/f", 0o600},
		"a new directory":              {"set/d", "set/d", 0o700},
		"a saved file that stays open": {"set/d/f", "set/d/f", 0o644},
	} {
		h := local.NewHub(t)
		live, _ := furnish(t, h)
		if live.rm(c.removed); c.removed == "set/d" {
			live.mkdir(live.must("set").Ino, "d", 0o755)
		}
		live.put("set/d/f", "newer")
		live.chmod(c.closed, c.mode)
		p := h.Default("reader").Portal("main")
		check := func(path string) {
			if !canRead(t, p, owner, path) || canRead(t, p, stranger, path) != (c.mode == 0o644) {
				t.Errorf("%s: the wrong users read %s", name, path)
			}
		}
		check(".snapshot/v1/set/d/f")
		if err := fsutil.Restore(t.Context(), live.FS, "v1", "/set", "/set"); err != nil {
			t.Fatal(err)
		}
		check("set/d/f")
	}
}

func TestARestoreWithAccessRepairsAChmod(t *testing.T) {
	h := local.NewHub(t)
	live, _ := furnish(t, h)
	live.chmod("set/d/f", 0o600)
	live.chmod("set/d", 0o700)
	if err := (fsutil.Past{FS: live.FS, WithAccess: true}).Restore(t.Context(), "v1", "/set", "/set"); err != nil {
		t.Fatal(err)
	}
	if dir, file := live.must("set/d").Mode, live.must("set/d/f").Mode; dir != 0o755 || file != 0o644 {
		t.Errorf("the modes are %o and %o", dir, file)
	}
}

func TestARestoreKeepsAPrivateBucketClosed(t *testing.T) {
	h := local.NewHub(t)
	live, _ := furnish(t, h)
	dir := live.must("set/d").Ino
	live.chmod("set/d", 0o755)
	if err := live.SetXattr(t.Context(), dir, "trusted.spokefs.s3.ownership.private", []byte("{}"), fabric.XattrAny); err != nil {
		t.Fatal(err)
	}
	h.Snapshot(t.Context(), "v2", fabric.RootIno)
	p := h.Default("reader").Portal("main")
	restore := func(from, to, file string, open bool) {
		t.Helper()
		if err := fsutil.Restore(t.Context(), live.FS, "v2", from, to); err != nil {
			t.Fatal(err)
		}
		if !canRead(t, p, owner, file) || canRead(t, p, stranger, file) != open {
			t.Errorf("%s: want the owner to read, and others: %v", file, open)
		}
	}
	restore("/set", "/set", "set/d/f", true) // the bucket still has its settings
	restore("/set/d", "/other", "other/f", false)
	restore("/set/d/f", "/single", "single", false)
	live.rm("set/d")
	restore("/set", "/set", "set/d/f", false)
}

func TestSharingADirectoryDoesNotShareItsPast(t *testing.T) {
	for name, share := range map[string]func(site) string{
		"mv":    func(s site) string { s.mv("set/closed/d", "set/open"); return "set/open/d" },
		"chmod": func(s site) string { s.chmod("set/closed", 0o755); return "set/closed/d" },
	} {
		h := local.NewHub(t)
		live, _ := furnish(t, h)
		live.mv("set/d", "set/closed")
		h.Snapshot(t.Context(), "v2", fabric.RootIno)
		reader := h.Default("reader")
		reader.Site.Set("inside", reader.Spoke, "/set/closed/d", fabric.Policy{})
		if !canRead(t, reader.Portal("inside"), stranger, ".snapshot/v2/f") {
			t.Error("a portal below a private directory does not show its past")
		}
		live.rm("set/closed/d/f")
		path, p := share(live)+"/.snapshot/v2/f", reader.Portal("main")
		if !canRead(t, p, owner, path) || canRead(t, p, stranger, path) {
			t.Errorf("%s: want only the owner to read %s", name, path)
		}
		handle := site{p.As(fabric.Root()), t}.must(path).Ino
		if _, err := p.As(fabric.Cred{UID: stranger}).Open(t.Context(), handle, fabric.OpenRead); !errors.Is(err, fabric.Denied) {
			t.Errorf("%s: an open without a lookup: %v", name, err)
		}
	}
}

func TestChangesOfAccessCostAnEpochNoRoundTrip(t *testing.T) {
	const files, roundTrip = 60, 60 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		h := local.NewHub(t)
		policy := dataSet(t, h, files)
		writeCatalogue(t, h, policy)
		node := h.DefaultFar("node", roundTrip)
		began := time.Now()
		showSet(t, node, policy)
		if took := time.Since(began); took > roundTrip {
			t.Errorf("the portal opens after %v", took)
		}
		set := site{node.Portal("set").As(fabric.Cred{UID: owner, GID: owner}), t}
		set.epoch(files)
		live := site{h.Default("other").Portal("main").As(fabric.Root()), t}
		for i := range files {
			live.chmod("set/"+samplePath(i), 0o640)
			live.mv("set/"+samplePath(i), fmt.Sprint("set/class", (i+1)%5))
		}
		time.Sleep(2 * time.Second)
		began = time.Now()
		if set.epoch(files); time.Since(began) > 0 || set.must(samplePath(1)).Mode != 0o640 {
			t.Errorf("the epoch took %v, and a file has the mode %o", time.Since(began), set.must(samplePath(1)).Mode)
		}
	})
}
