package nfslock

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
)

// The client trusts its attributes for an hour, so only the server can keep it from reading what a restore has undone.
func TestRestoresUnderVersion4(t *testing.T) {
	t.Parallel()
	const options = "-o actimeo=3600"
	s := openSites(t, "[spoke.nfs]\nlisten = \":2049\"\n")
	s.admin(t, "portal update main --delegations")
	s.mount4(s.a, "main", options)
	s.a.Run("mkdir set && echo saved >set/file && echo saved >locked")

	s.admin(t, "snapshot create main monday")
	s.a.Run("echo later >set/file")
	s.awaitDelegation(t, "set/file")
	s.admin(t, "snapshot restore main:/set monday")
	s.a.Run("grep saved set/file")

	s.admin(t, "hub backup")
	s.a.Run("echo later >set/file && exec 7<>locked && flock -n 7")
	s.awaitDelegation(t, "set/file")
	s.restoreHub(t)
	harness.Eventually(t, "the old mount is stale", func() error {
		_, err := s.a.Try("cat set/file 2>&1 | grep 'Stale file handle'")
		return err
	})

	s.mount4(s.b, "main", "")
	s.b.Run("grep saved set/file && exec 7<>locked && flock -w 60 7")
	if out, err := s.a.Try("echo lost | dd conv=fsync >&7"); err == nil {
		t.Errorf("a write under the lock from before the restore has succeeded: %s", out)
	}
	s.a.Run("exec 7>&-; cd / && umount /tmp/main")
	s.mount4(s.a, "main", options)
	if got := strings.Fields(s.a.Run("cat set/file locked")); strings.Join(got, " ") != "saved saved" {
		t.Errorf("the new mount reads %q", got)
	}
	s.a.Run("exec 7<>locked; flock -n -E 42 7; test $? = 42")
	s.b.Run("exec 7>&-")
	s.a.Run("flock -w 60 7 && echo again | dd conv=fsync >&7 && exec 7>&-")
	s.awaitDelegation(t, "set/file")
	must(t, s.world.Hub.Admin.Write(t.Context(), "main", "/set/file", strings.NewReader("newest")))
	s.a.Run("grep newest set/file")
}

// restoreHub loses the hub's disk, and goes back to its last backup.
func (s *sites) restoreHub(t *testing.T) {
	hub := s.world.Hub
	backups, err := hub.Admin.ListBackups(t.Context())
	must(t, err)
	hub.Kill()
	entries, err := os.ReadDir(hub.Data())
	must(t, err)
	for _, e := range entries {
		if e.Name() != "bucket" {
			must(t, os.RemoveAll(filepath.Join(hub.Data(), e.Name())))
		}
	}
	if out, err := s.world.Spokefs("hub", "restore", hub.Data()+".toml", "--backup", backups[len(backups)-1]); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	must(t, hub.Start(t.Context()))
}
