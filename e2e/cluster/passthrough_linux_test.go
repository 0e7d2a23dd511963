package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

// diskUse returns the space that the files below a directory take, by extension.
func diskUse(dir string) (byExtension map[string]int, all int) {
	byExtension = map[string]int{}
	filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			n := int(info.Sys().(*syscall.Stat_t).Blocks) * 512
			byExtension[filepath.Ext(path)] += n
			all += n
		}
		return nil
	})
	return byExtension, all
}

// A file that the kernel reads by itself is on the disk once, and crosses the WAN once, also over an edit, damage and a crash.
func TestPassthroughTakesNoSpaceBesideTheCache(t *testing.T) {
	harness.Root(t)
	p := start(t, nil)
	content := make([]byte, 32<<20)
	rand.NewChaCha8([32]byte{}).Read(content)
	must(t, os.WriteFile(filepath.Join(p.home, "f"), content, 0o644))
	must(t, p.world.Hub.Admin.SetPortal(t.Context(), system.Portal{Name: "fixed", Namespace: "main", Path: "/", ReadOnly: true}))
	dir := filepath.Join(p.world.Dir, "fixed-mnt")
	harness.Eventually(t, "the mount", func() error {
		return p.spoke.Admin.Mount(t.Context(), admin.Mount{Portal: "fixed", Dir: dir, Passthrough: 1 << 30})
	})
	defer syscall.Unmount(dir, syscall.MNT_DETACH)
	name := filepath.Join(dir, "d", "f")
	expectOnce := func(extension string, mostFetched int) {
		t.Helper()
		harness.Eventually(t, "the content is only in "+extension, func() error {
			if use, all := diskUse(p.spoke.Data()); use[extension] < len(content) || all > len(content)+2<<20 {
				return fmt.Errorf("the disk has %v", use)
			}
			return nil
		})
		must(t, expectFile(filepath.Join(p.away, "f"), content))
		status, err := p.spoke.Admin.Status(t.Context())
		if must(t, err); status.Wan.Stored > int64(mostFetched) {
			t.Errorf("%d bytes were fetched, want at most %d", status.Wan.Stored, mostFetched)
		}
	}
	must(t, expectFile(name, content))
	expectOnce(".copy", len(content)+1<<20)

	held, err := os.Open(name)
	must(t, err)
	defer held.Close()
	copy(content[9<<20:], "an edit")
	must(t, os.WriteFile(filepath.Join(p.home, "f"), content, 0o644))
	if got, err := os.ReadFile(name); err != nil || !bytes.Equal(got, content) {
		t.Fatalf("the edit does not show: %v", err)
	}
	expectOnce(".copy", len(content)+2<<20)

	copies, err := filepath.Glob(filepath.Join(p.spoke.Data(), "namespaces", "*", "cache", "*.copy"))
	must(t, err)
	damaged, err := os.OpenFile(copies[0], os.O_WRONLY, 0)
	must(t, err)
	_, err = damaged.WriteString("damage")
	must(t, errors.Join(err, damaged.Close(), expectFile(filepath.Join(p.away, "f"), content)))
	if got, err := os.ReadFile(name); err != nil || !bytes.Equal(got, content) {
		t.Fatalf("damage that the cache has met still shows: %v", err)
	}
	expectOnce(".copy", len(content)+2<<20)

	mapped, err := syscall.Mmap(int(held.Fd()), 0, len(content), syscall.PROT_READ, syscall.MAP_SHARED)
	must(t, err)
	defer syscall.Munmap(mapped)
	p.spoke.Kill()
	must(t, p.spoke.Start(t.Context()))
	if expectOnce(".segment", 0); !bytes.Equal(mapped, content) {
		t.Error("a map of the file has changed")
	}
}
