package mounts

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestNFSPortalAt(t *testing.T) {
	ours, theirs := t.TempDir(), t.TempDir()
	for _, dir := range []string{ours, filepath.Join(ours, "data")} {
		if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, greeting), nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ dir, mount, rel, want string }{
		{ours, "nfs4 host:/data", "a/b", "data:/a/b"},
		{ours, "nfs4 host:/data", "", "data:/"},
		{ours, "nfs [2001:db8::1]:/data/team/", "a", "data:/team/a"},
		{ours, "nfs4 host:/", "data/a", "data:/a"},
		{ours, "nfs4 host:/", "", ":"},
		{ours, "nfs host:/", "data/a", ":"},
		{ours, "ceph host:/data", "a", ":"},
		{theirs, "nfs4 nas:/data", "a", ":"},
	} {
		table := fmt.Sprintf("40 22 0:57 / %s rw - %s rw\n22 1 8:1 / / rw - ext4 /dev/sda1 rw\n", c.dir, c.mount)
		at, ok := NFSPortalAt(table, filepath.Join(c.dir, c.rel))
		if got := at.Portal + ":" + at.Path; got != c.want || ok != (at.Portal != "") {
			t.Errorf("%q on %s is %s, want %s", c.rel, c.mount, got, c.want)
		}
	}
}
