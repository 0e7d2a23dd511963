package main

import (
	"errors"
	"os"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/protocols/fuse"
	"github.com/spokefs/spokefs/protocols/fuse/mounts"
)

// newMountShell is newShell for a test that mounts on these directories, as root.
func newMountShell(t *testing.T, dirs ...string) shell {
	if err := fuse.Available(); err != nil {
		harness.Lacking(t, err)
	}
	harness.Root(t)
	sh := newShell(t)
	t.Cleanup(func() {
		for _, dir := range dirs {
			syscall.Unmount(sh.dir+"/"+dir, syscall.MNT_FORCE|syscall.MNT_DETACH)
		}
	})
	return sh
}

func (s shell) wantGuarded(want bool, when string, dirs ...string) {
	s.t.Helper()
	for _, dir := range dirs {
		if got := mounts.IsGuarded(s.dir + "/" + dir); got != want || isMounted(s.dir+"/"+dir) {
			s.t.Errorf("%s: %s is guarded: %v, mounted: %v", when, dir, got, isMounted(s.dir+"/"+dir))
		}
	}
}

func (s shell) awaitState(what, dir string, holds func(dir string) bool) {
	s.t.Helper()
	harness.Eventually(s.t, dir+" is "+what, func() error {
		if !holds(s.dir + "/" + dir) {
			return errors.New("not yet")
		}
		return nil
	})
}

func isReleased(dir string) bool { return !isMounted(dir) && !mounts.IsGuarded(dir) }

func TestAMountPointIsGuardedWhileItsMountIsAway(t *testing.T) {
	testenv.Long(t)
	sh := newMountShell(t, "late/inner", "late", "mnt", "manual")
	hub := sh.startHub()
	spoke := sh.startSpoke(`fuse = [{portal = 'data', dir = '~/mnt'}, {portal = 'late', dir = '~/late'}, {portal = 'data', dir = '~/late/inner'}]`)
	sh.wantGuarded(true, "without its portal", "late")
	sh.prints("status --socket spoke", "it waits for the mount on")
	sh.run("portal create late --namespace data --socket hub")
	sh.awaitState("mounted", "late/inner", isMounted)
	if inner, err := os.Stat(sh.dir + "/mnt/inner"); err != nil || inner.Mode().Perm()&0o700 != 0o700 {
		t.Errorf("a portal's own directory was guarded: %v, %v", inner, err)
	}

	sh.run("mount data manual --data spoke")
	must(t, spoke.stop(syscall.SIGTERM))
	sh.wantGuarded(true, "after a stop", "mnt", "late", "manual")
	sh.run("umount manual")
	sh.wantGuarded(false, "after umount", "manual")

	must(t, hub.stop(syscall.SIGTERM))
	sh.write("spoke.toml", "[spoke]\ndata = 'spoke'\nfuse = [{portal = 'data', dir = '~/new'}]")
	spoke = sh.start("spoke run spoke.toml")
	spoke.await("connection refused")
	sh.wantGuarded(true, "without the hub", "new")
	sh.prints("status --socket spoke", "still starting")
}

func TestAMountPointStaysGuardedAfterACrash(t *testing.T) {
	testenv.Long(t)
	sh := newMountShell(t, "manual")
	sh.startHub()
	spoke := sh.startSpoke("")
	sh.run("mount data manual --data spoke")
	spoke.stop(syscall.SIGKILL)
	sh.start("spoke run spoke.toml").await("ready\n")
	sh.wantGuarded(true, "after the next start", "manual")
}

func TestAMountComesBackWhenAResidencyRuleIsLifted(t *testing.T) {
	testenv.Long(t)
	sh := newMountShell(t, "mnt")
	sh.startHub()
	sh.startSpoke(`fuse = [{portal = 'data', dir = '~/mnt'}]`)
	sh.run("spoke label west country=us --socket hub")
	sh.run("residency set data --deny country=us --socket hub")
	sh.prints("status --socket spoke", "nothing is mounted on")
	sh.wantGuarded(true, "under the rule", "mnt")
	sh.run("residency remove data --socket hub")
	sh.awaitState("mounted", "mnt", isMounted)
}

func TestADeliberateUnmountReleasesTheMountPoint(t *testing.T) {
	testenv.Long(t)
	sh := newMountShell(t, "command", "syscall", "reload", "foreground")
	sh.startHub()
	spoke := sh.startSpoke(`fuse = [{portal = 'data', dir = '~/reload'}, {portal = 'typo', dir = '~/missing'}]`)
	sh.run("mount data command --data spoke")
	sh.run("umount command")
	sh.wantGuarded(false, "after umount", "command")

	sh.run("mount data syscall --data spoke")
	must(t, syscall.Unmount(sh.dir+"/syscall", syscall.MNT_FORCE|syscall.MNT_DETACH))
	sh.awaitState("released", "syscall", isReleased)

	sh.write("spoke.toml", "[spoke]\ndata = 'spoke'")
	must(t, spoke.cmd.Process.Signal(syscall.SIGHUP))
	spoke.await("config reloaded")
	sh.wantGuarded(false, "after a reload", "reload", "missing")
	must(t, spoke.stop(syscall.SIGTERM))

	spoke = sh.start("mount data foreground --data spoke")
	spoke.await("ready\n")
	sh.run("mount data command --data spoke")
	must(t, spoke.stop(syscall.SIGINT))
	sh.wantGuarded(false, "after a foreground mount", "foreground", "command")
}
