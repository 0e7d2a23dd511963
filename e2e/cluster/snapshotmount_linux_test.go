package cluster

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
)

// expectPlans submits plans through the mount that the program is in, as shells and libraries do.
func (p *program) expectPlans() {
	p.t.Helper()
	p.expect(`import json
def submit(text, sync=False):
  with open(".spokefs/plans/p", "w") as f:
    f.write(text)
    f.flush()
    if sync: os.fsync(f.fileno())
  return json.load(open(".spokefs/results/p"))`, "ok")
	for _, files := range []int{1, 50_000, 2} { // the long one takes several writes
		p.expect(fmt.Sprintf(`r = submit(json.dumps({"job": "j%d", "files": [%q] * %[1]d}))["job"].split("@")[0]`, files, sampleName(1)),
			fmt.Sprint("j", files))
	}
	p.expect(`submit('{"unknown": 1}')`, "EINVAL")
	p.expect(`submit('{"files": [', sync=True)`, "EINVAL")
	p.expect(`os.unlink(".spokefs/plans/p")`, "ok")
}

func (p *program) await(code, want string) {
	p.t.Helper()
	harness.Eventually(p.t, code+" gives "+want, func() error {
		p.send(code)
		if got := p.result(); got != want {
			return fmt.Errorf("got %s", got)
		}
		return nil
	})
}

func TestASnapshotsMountKeepsItsRules(t *testing.T) {
	harness.Root(t)
	w := startSnapshotWorld(t, harness.Spec{})
	node := w.join("node", harness.Spec{Config: "encrypt = true"})
	dir := w.mount(node, admin.Mount{Portal: "set"})
	root, user := startProgram(t, dir), startProgram(t, dir)
	root.expect(fmt.Sprintf("name = %q", sampleName(1)), "ok")
	user.expect("import json; os.setgid(1001); os.setuid(1001)", "ok")
	root.expect(`r = open("private").read()`, "private")
	user.expectPlans()
	check := func() {
		user.expect(`open("private")`, "EACCES")
		for _, change := range []string{`os.open(name, os.O_RDWR)`, `open(name, "w")`, `open("new", "w")`, `os.unlink(name)`} {
			root.expect(change, "EROFS")
		}
		must(t, readSample(dir, 1))
	}
	check()
	if node.Logged(turnedToNoOpen) {
		t.Fatal("a mount that takes plan files has turned to no-open")
	}

	root.expect(fmt.Sprintf("early = open(%q, 'rb')", sampleName(2)), "ok")
	must(t, unix.Mount("", dir, "", unix.MS_REMOUNT|unix.MS_RDONLY|unix.MS_NOSUID|unix.MS_NODEV, "")) // as the CSI driver does
	w.awaitTurn(node, dir, 1)
	check()
	root.expect("r = len(early.read())", fmt.Sprint(sampleSize))
}

func TestAuditOfASnapshotsMounts(t *testing.T) {
	w, audited := startSnapshotWorld(t, harness.Spec{}), setPortal
	node := w.join("node", harness.Spec{})
	noOpen := w.turnedMount(node, "set")
	must(t, readSample(noOpen, 1))
	plain := w.mount(node, admin.Mount{Portal: "set"})
	must(t, readSample(plain, 0))
	audited.Audit = true
	must(t, w.Hub.Admin.SetPortal(t.Context(), audited))
	await := func(action, path string, uid uint32) {
		wanted := func(e admin.AccessEntry) bool {
			return e.Action == action && e.Path == path && (action == "gap" || e.UID != nil && *e.UID == uid)
		}
		harness.Eventually(t, "the audit has "+action+" "+path, func() error {
			page, err := w.Hub.Admin.SearchAccesses(t.Context(), admin.AccessQuery{})
			if err == nil && !slices.ContainsFunc(page.Entries, wanted) {
				err = fmt.Errorf("it has %+v", page.Entries)
			}
			return err
		})
	}
	await("gap", "/set", 0)
	must(t, readSample(plain, 0))
	must(t, readSample(noOpen, 1))
	uid := uint32(os.Geteuid())
	late := w.mount(node, admin.Mount{Portal: "set", ReadOnly: true})
	must(t, readSample(late, 2))
	if os.Geteuid() == 0 { // another user reads what the page cache has
		user := startProgram(t, noOpen)
		user.expect(fmt.Sprintf("os.setuid(1001); r = len(open(%q, 'rb').read())", sampleName(1)), fmt.Sprint(sampleSize))
		await("read", "/set/"+sampleName(1), 1001)
	}
	await("read", "/set/"+sampleName(1), uid)
	await("read", "/set/"+sampleName(0), uid)
	if node.TimesLogged(turnedToNoOpen) != 1 {
		t.Error("a mount has turned to no-open under an audit")
	}
}

func TestKeptMountOfASnapshot(t *testing.T) {
	harness.Root(t)
	w := startSnapshotWorld(t, harness.Spec{})
	keeper := w.NewKeeper("keeper")
	must(t, keeper.Start(t.Context()))
	t.Cleanup(keeper.Kill)
	node := w.join("node", harness.Spec{Config: keeper.Config()})
	dir := w.mount(node, admin.Mount{Portal: "set"})
	p := startProgram(t, dir)
	t.Cleanup(func() { unix.Unmount(dir, unix.MNT_FORCE|unix.MNT_DETACH) })
	noOpen := []string{w.turnedMount(node, "set"), w.mount(node, admin.Mount{Portal: "set", NoOpen: true})}
	for i, dir := range noOpen { // only the first process hears of these files
		t.Cleanup(func() { unix.Unmount(dir, unix.MNT_FORCE|unix.MNT_DETACH) })
		p.expect(fmt.Sprintf("hot%d = os.open(%q, os.O_RDONLY); os.read(hot%[1]d, 1 << 20)", i, dir+"/private"), "ok")
	}
	for i, end := range []func(){func() { must(t, node.Stop()) }, node.Kill} {
		p.expect(fmt.Sprintf("fd = os.open(%q, os.O_RDONLY)", sampleName(i+1)), "ok")
		end()
		must(t, node.Start(t.Context()))
		p.expect("r = len(os.read(fd, 1 << 20))", fmt.Sprint(sampleSize))
		must(t, readSample(dir, i+1))
		p.expectPlans()
		for _, dir := range noOpen {
			must(t, readSample(dir, i+1))
		}
	}
	p.expect("r = (os.pread(hot0, 3, 0) + os.pread(hot1, 4, 3)).decode()", "private")
	must(t, w.Hub.Admin.RemovePortal(t.Context(), "set"))
	p.await("os.pread(hot0, 1, 0)", "EACCES")
	p.await("os.pread(hot1, 1, 0)", "EACCES")
	p.await("os.pread(fd, 1, 0)", "EACCES")
	p.await(fmt.Sprintf("open(%q)", sampleName(0)), "EACCES")
}

func TestASnapshotsMountCanBeCoveredAfterItsRemoval(t *testing.T) {
	w := startSnapshotWorld(t, harness.Spec{})
	dir := w.mount(w.Hub, admin.Mount{Portal: "set"})
	const refusal = "use a portal of the live tree"
	if out, _ := w.Spokefs("history", "set:/private", "--socket", w.Hub.Socket()); !strings.Contains(string(out), refusal) {
		t.Errorf("history: %s", out)
	}
	must(t, w.Hub.Admin.DropSnapshot(t.Context(), snapshotV1))
	w.awaitEnd(map[string]func() error{"read": func() error { return readSample(dir, 0) }})
	must(t, unix.Statx(unix.AT_FDCWD, dir, unix.AT_STATX_FORCE_SYNC, unix.STATX_TYPE, new(unix.Statx_t)))
	must(t, w.Hub.Admin.Mount(t.Context(), admin.Mount{Portal: "live", Dir: dir}))
	must(t, readSample(dir, 0))
}
