package main

import (
	"crypto/rand"
	"fmt"
	"os"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/internal/testenv"
)

// umountByHelper runs the helper as umount(8) would.
func (s shell) umountByHelper(dir string, flags ...string) {
	s.t.Helper()
	cmd := s.command(s.dir + "/" + dir)
	cmd.Args = append([]string{umountHelperName, cmd.Args[1]}, flags...)
	if out, err := cmd.CombinedOutput(); err != nil {
		s.t.Fatalf("%s %s: %v\n%s", umountHelperName, flags, err, out)
	}
	s.wantGuarded(false, fmt.Sprint("after the helper ", flags), dir)
}

func TestTheUmountHelperWaitsForTheUploadUnlessHurried(t *testing.T) {
	testenv.Long(t)
	sh := newMountShell(t, "mnt", "lazy", "forced", "ro", "dead")
	hub := sh.startHub()
	spoke := sh.startSpoke("wan = '20ms,16mbit'")
	for _, dir := range []string{"mnt", "lazy", "forced", "dead", "ro --read-only"} {
		sh.run("mount data " + dir + " --data spoke")
	}
	content := make([]byte, 2<<20)
	rand.Read(content)
	must(t, os.WriteFile(sh.dir+"/mnt/file", content, 0o644))
	sh.umountByHelper("mnt")
	status, err := admin.Dial(sh.dir + "/spoke/admin.sock").Status(t.Context())
	must(t, err)
	if left := status.Namespaces[0].Dirty + status.Namespaces[0].Steps; left > 0 {
		t.Errorf("%d changes are only at the spoke", left)
	}

	hub.stop(syscall.SIGKILL)
	sh.umountByHelper("lazy", "-l")
	sh.umountByHelper("forced", "-f")
	sh.umountByHelper("ro")
	spoke.stop(syscall.SIGKILL)
	sh.umountByHelper("dead")
}
