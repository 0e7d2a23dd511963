package train

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/prefetch"
)

// bind shows a directory as a container's runtime does, and returns the new mount point.
func (s *site) bind(source, name string, flags uintptr) string {
	dir := filepath.Join(s.world.Dir, name)
	s.must(os.Mkdir(dir, 0o755))
	s.must(unix.Mount(source, dir, "", unix.MS_BIND, ""))
	s.Cleanup(func() { s.must(unix.Unmount(dir, unix.MNT_DETACH)) })
	s.must(unix.Mount("", dir, "", unix.MS_BIND|unix.MS_REMOUNT|flags, ""))
	return dir
}

func TestPlansOnRestrictedMounts(t *testing.T) {
	harness.Root(t)
	s := newSite(t)
	s.put("d/a", "1")
	s.put("d/b", "22")
	s.put("d/private/x", "secret")
	s.must(os.Chmod(filepath.Join(s.dir, "d/private"), 0o700))
	s.must(os.Chmod(s.world.Dir, 0o711))
	hub := s.world.Hub.Admin
	s.must(hub.TakeSnapshot(t.Context(), admin.Snapshot{Namespace: "main", Name: "v1", Path: "/"}))
	s.must(hub.SetPortal(t.Context(), system.Portal{Name: "frozen", Namespace: "main", Path: "/", Snapshot: "v1"}))
	spoke, err := s.world.Join(t.Context(), "later", harness.Spec{}) // it knows the new portal when it is ready
	s.must(err)
	mount := func(name, portal string, noOpen bool) string {
		dir := filepath.Join(s.world.Dir, name)
		s.must(spoke.Admin.Mount(t.Context(), admin.Mount{Portal: portal, Dir: dir, NoOpen: noOpen}))
		return dir
	}
	whole := mount("whole", "main", false)
	for job, dir := range map[string]string{
		"read-only":             s.bind(whole, "ro", unix.MS_RDONLY) + "/d",
		"subdirectory":          s.bind(whole+"/d", "sub", 0),
		"no-open":               mount("noopen", "readonly", true) + "/d",
		"snapshot-no-open":      mount("v1-noopen", "frozen", true) + "/d",
		"snapshot-subdirectory": s.bind(mount("v1", "frozen", false)+"/d", "v1-sub", unix.MS_RDONLY),
	} {
		cmd := exec.CommandContext(t.Context(), torchPython(t), "-B", "-m", "unittest", "tests/test_restricted.py")
		cmd.Dir = "../../../deploy/python"
		cmd.Env = append(os.Environ(), "SPOKEFS_TEST_DIR="+dir, "SPOKEFS_TEST_JOB="+job)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", job, err, out)
		}
		reports, err := spoke.Admin.Jobs(t.Context())
		s.must(err)
		if !slices.ContainsFunc(reports[0].Jobs, func(j prefetch.Job) bool { return slices.Contains(j.Plans, job) }) {
			t.Errorf("the spoke has no plan of %s: %+v", job, reports)
		}
	}
}
