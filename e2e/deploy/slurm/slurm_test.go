package slurm

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
)

const fileBytes = 256 << 10

// files are written at the hub, so the spoke has none of them cached.
var files = []string{
	"public/a", "public/b", "cold/a",
	"mixed/open", "mixed/bobs", "mixed/teams", "mixed/closed/a", "mixed/unlisted/a", "mixed/unsearchable/a", "mixed/team/a",
	"odd/$(touch ran);`touch ran` *",
}

func (c *cluster) populate() {
	ctx, hub := c.Context(), c.world.Hub.Admin
	for _, name := range files {
		var seed [32]byte
		copy(seed[:], name)
		c.must(hub.MakeDir(ctx, "main", filepath.Dir("/"+name)))
		c.must(hub.Write(ctx, "main", name, io.LimitReader(rand.NewChaCha8(seed), fileBytes)))
	}
	for _, p := range []struct {
		name     string
		uid, gid int
		mode     os.FileMode
	}{
		{"bobs", bob, bob, 0o600}, {"teams", 0, team, 0o640}, {"team", 0, team, 0o750},
		{"closed", bob, bob, 0o700}, {"unlisted", bob, bob, 0o711}, {"unsearchable", bob, bob, 0o744},
	} {
		name := filepath.Join(c.mount, "mixed", p.name)
		c.must(errors.Join(os.Chown(name, p.uid, p.gid), os.Chmod(name, p.mode)))
	}
	c.must(os.Symlink("../cold", filepath.Join(c.mount, "mixed/link")))
	c.must(os.Symlink(filepath.Join(c.mount, "public"), filepath.Join(c.work, "to-public")))
	c.must(os.Symlink(filepath.Join(c.mount, "mixed/closed/a"), filepath.Join(c.work, "to-closed")))
}

// wantPinned checks that exactly these files are cached, and that an eviction does not remove them.
func (c *cluster) wantPinned(want ...string) {
	c.Helper()
	_, err := c.spoke.Admin.Evict(c.Context(), admin.Subtree{Portal: "main", Path: "/"})
	c.must(err)
	for _, name := range files {
		x, err := c.spoke.Admin.Explain(c.Context(), "main", name)
		c.must(err)
		if pinned := slices.Contains(want, name); pinned && x.Cached != fileBytes || !pinned && x.Pinned > 0 {
			c.Errorf("%q has %d bytes cached and %d pinned; want pinned = %v", name, x.Cached, x.Pinned, pinned)
		}
	}
}

func (c *cluster) request(names ...string) string {
	var words []string
	for _, name := range names {
		words = append(words, `spokefs="`+filepath.Join(c.mount, name)+`"`)
	}
	return strings.Join(words, " ")
}

func TestSlurm(t *testing.T) {
	shared := openCluster(t)
	shared.populate()
	for _, step := range []struct {
		name string
		run  func(*cluster)
	}{
		{"pins last as long as their jobs", pinsLastAsLongAsTheirJobs},
		{"a job pins only what its user may read", jobsPinOnlyWhatTheirUsersMayRead},
		{"bad requests harm nothing", badRequestsHarmNothing},
		{"the operator's settings", settingsApply},
		{"the spoke is down", theSpokeIsDown}, // last, because the node's copy of the mount stays dead
	} {
		passed := t.Run(step.name, func(t *testing.T) {
			c := *shared
			c.T = t
			step.run(&c)
			c.awaitIdle()
			c.wantPinned()
		})
		if !passed {
			return
		}
	}
}

func pinsLastAsLongAsTheirJobs(c *cluster) {
	operator := func(verb string) {
		if out, err := c.world.Spokefs(verb, "main:/public", "--socket", c.spoke.Socket()); err != nil {
			c.Fatalf("%s: %v: %s", verb, err, out)
		}
	}
	first := c.submit(alice, "team=vision spokefs="+c.mount+"/public", "cat to-public/a to-public/b >/dev/null")
	second := c.submit(bob, "spokefs=to-public", "cat "+c.mount+"/cold/a >/dev/null")
	first.awaitStart()
	second.awaitStart()
	c.wantPinned("public/a", "public/b")
	operator("pin")
	operator("unpin")
	c.wantPinned("public/a", "public/b")

	first.end().wantReport("pinned 2 files, 0.5 MiB\n", "read 0.5 MiB, hit ratio 1.000, waited ")
	if st, err := os.Stat(first.reportFile()); err != nil || st.Sys().(*syscall.Stat_t).Uid != alice {
		c.Errorf("the report does not belong to the job's user: %v", err)
	}
	c.wantPinned("public/a", "public/b")

	operator("pin")
	if report := second.end().wantReport("pinned 2 files", "hit ratio 0."); strings.Contains(report, "waited 0s") {
		c.Errorf("a job that read a cold file did not wait:\n%s", report)
	}
	c.wantPinned("public/a", "public/b")
	operator("unpin")
}

func jobsPinOnlyWhatTheirUsersMayRead(c *cluster) {
	j := c.submit(alice, c.request("mixed", "mixed/bobs", "mixed/unlisted", "mixed/closed/none")+" spokefs=to-closed", "").awaitStart()
	c.wantPinned("mixed/open", "mixed/teams", "mixed/team/a")
	if report := strings.ToLower(j.end().wantReport(`mixed": pinned 3 files`)); strings.Count(report, "denied") != 4 {
		c.Errorf("want four paths denied:\n%s", report)
	}

	j = c.submit(bob, c.request("mixed"), "").awaitStart()
	c.wantPinned("mixed/open", "mixed/bobs", "mixed/closed/a", "mixed/unlisted/a", "mixed/unsearchable/a")
	_, err := c.run(bob, "scancel", j.id)
	c.must(err)
	j.awaitEnd("CANCELLED").wantReport("pinned 5 files")

	// The spoke decides, whatever a link pointed to when the prolog resolved it.
	for path, want := range map[string]fabric.Code{
		"mixed/closed/a": fabric.Denied, "mixed/closed/none": fabric.Denied, "mixed/link/a": fabric.NotDir, "mixed/link": fabric.Invalid,
	} {
		r := admin.WarmRequest{Portal: "main", Path: path, Holder: &admin.Holder{Name: "test", UID: alice, GID: alice}}
		if _, err := c.spoke.Admin.Warm(c.Context(), r); fabric.CodeOf(err) != want {
			c.Errorf("%s: got %v, want %v", path, err, want)
		}
	}
}

func badRequestsHarmNothing(c *cluster) {
	c.must(c.world.Hub.Admin.Write(c.Context(), "main", "huge", io.LimitReader(ones{}, 56<<20)))
	odd := files[len(files)-1]
	text := c.submit(alice, c.request(odd, "\x1b[2J\nforged line", "huge")+" spokefs=/etc,--help", "")
	unquoted := c.submit(alice, `spokefs="/a`, "")
	silent := c.submit(alice, "nothing for spokefs", "")
	linked := c.submit(bob, "spokefs=", "")
	for _, j := range []job{text, unquoted, silent, linked} {
		j.awaitStart()
	}
	c.wantPinned(odd)
	c.must(os.Remove(filepath.Join(c.mount, "huge")))

	report := text.end().wantReport("pinned 1 file,", `\x1b[2J\nforged line": not pinned`, "it needs 56.0 MiB",
		`"/etc": not pinned: it is not on a FUSE mount`, `--help": not pinned`)
	if all := report + c.contentOf(c.dir+"/syslog"); strings.Contains(all, "\x1b") || strings.Contains(all, "\nforged") {
		c.Errorf("the job's text is not escaped in %q", all)
	}
	unquoted.end().wantReport("nothing was pinned: the closing quote is missing")

	roots := filepath.Join(c.dir, "roots")
	c.must(errors.Join(os.WriteFile(roots, []byte("kept"), 0o600), os.Symlink(roots, linked.reportFile())))
	linked.end()
	if got, log := c.contentOf(roots), c.contentOf(c.dir+"/syslog"); got != "kept" || !strings.Contains(log, "cannot write the report") {
		c.Errorf("the file behind the link has %q, and the log:\n%s", got, log)
	}
	for _, name := range []string{silent.end().reportFile(), c.work + "/ran"} {
		if _, err := os.Lstat(name); !errors.Is(err, os.ErrNotExist) {
			c.Errorf("%s exists: %v", name, err)
		}
	}
}

func settingsApply(c *cluster) {
	set := func(text string) { c.must(os.WriteFile(c.dir+"/settings", []byte(text), 0o644)) }
	defer set("")
	set("SPOKEFS_SLURM_BUDGET=600KiB")
	limited := c.submit(alice, c.request("public", "cold"), "").awaitStart()
	set("SPOKEFS_SLURM_WAIT=soon")
	unserved := c.submit(alice, c.request("mixed"), "").awaitStart()
	c.wantPinned("public/a", "cold/a")
	limited.end().wantReport("1 more did not fit the budget")
	unserved.end()
	if log := c.contentOf(c.dir + "/syslog"); !strings.Contains(log, "soon") {
		c.Errorf("the log does not name the bad setting:\n%s", log)
	}
}

type ones struct{}

func (ones) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = 1
	}
	return len(p), nil
}

func theSpokeIsDown(c *cluster) {
	survivor, orphan := c.submit(alice, c.request("public/a"), ""), c.submit(alice, c.request("public/b"), "")
	survivor.awaitStart()
	orphan.awaitStart()
	c.spoke.Kill()
	during := c.submit(bob, c.request("cold"), "")
	orphan.end().wantReport("the spoke did not answer")
	during.awaitStart().end().wantReport("nothing was pinned: cannot reach the spoke")

	// The next epilog releases what was left behind.
	c.must(c.spoke.Start(c.Context()))
	c.submit(bob, "", "").awaitStart().end()
	pins, err := c.spoke.Admin.WarmJobs(c.Context())
	c.must(err)
	if len(pins) != 1 || pins[0].Holder.Name != fmt.Sprint("slurm:", survivor.id) {
		c.Errorf("want only the pin of job %s, got %+v", survivor.id, pins)
	}
	survivor.end().wantReport("the spoke has restarted")
}
