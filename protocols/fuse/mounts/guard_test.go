package mounts

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/e2e/harness"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// tempPoint returns a directory with an unusual mode and a file. It can be removed however the test ends.
func tempPoint(t *testing.T) (Point, string) {
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "old"), nil, 0o644))
	must(t, unix.Chmod(dir, 0o2750))
	p, err := OpenPoint(dir)
	must(t, err)
	t.Cleanup(func() {
		p.setImmutable(false)
		unix.Chmod(dir, 0o700)
		p.Close()
	})
	return p, dir
}

func TestAGuardStopsWritesUntilItsRelease(t *testing.T) {
	p, dir := tempPoint(t)
	for range 2 { // each start of a node guards again
		if err := p.Guard(); errors.Is(err, ErrRootCanWrite) {
			harness.Lacking(t, err)
		} else {
			must(t, err)
		}
	}
	if err := os.Mkdir(filepath.Join(dir, "new"), 0o755); !errors.Is(err, os.ErrPermission) || !IsGuarded(dir) {
		t.Errorf("mkdir in a guarded directory: %v", err)
	}
	must(t, Release(dir))
	if mode, err := p.mode(); mode != 0o2750 {
		t.Errorf("the mode is %o, %v", mode, err)
	}
	must(t, os.Rename(filepath.Join(dir, "old"), filepath.Join(dir, "new")))
}

func TestAnOperatorsOwnProtectionStays(t *testing.T) {
	p, dir := tempPoint(t)
	if err := p.setImmutable(true); err != nil {
		harness.Lacking(t, err)
	}
	must(t, p.Guard())
	must(t, Release(dir))
	if mode, _ := p.mode(); mode != 0o2750 || !p.isImmutable() {
		t.Errorf("mode %o, immutable: %v", mode, p.isImmutable())
	}
}

func TestAFileSystemWithoutFlagsOrAttributesGetsTheMode(t *testing.T) {
	dir := t.TempDir()
	if err := unix.Mount("test", dir, "ramfs", 0, ""); err != nil {
		harness.Lacking(t, err)
	}
	defer unix.Unmount(dir, unix.MNT_DETACH)
	p, err := OpenPoint(dir)
	must(t, err)
	defer p.Close()
	if err := p.Guard(); !errors.Is(err, ErrRootCanWrite) || !p.Guarded() {
		t.Errorf("guarded: %v, %v", p.Guarded(), err)
	}
	must(t, p.Release())
	if mode, _ := p.mode(); mode != privateMode {
		t.Errorf("the mode is %o", mode)
	}
}
