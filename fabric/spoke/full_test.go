package spoke_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage/disk"
)

// smallDisk is a directory on a file system of its own with so much room.
func smallDisk(t *testing.T, size string) string {
	harness.Root(t)
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "mode=0700,size="+size); err != nil {
		harness.Lacking(t, err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// block is a megabyte like no other.
func block(i int) []byte {
	p := make([]byte, 1<<20)
	for j := range p {
		p[j] = byte(j*(2*i+1)>>7) ^ byte(j>>12) ^ byte(i)
	}
	return p
}

// blocks is a file of blocks at a spoke whose disk is small.
type blocks struct {
	t *testing.T
	f fabric.File
}

func openBlocks(t *testing.T, path string, cfg spoke.Config) blocks {
	t.Helper()
	dir, err := disk.OS(path)
	if err != nil {
		t.Fatal(err)
	}
	fs := local.NewHub(t).On(dir, "a", cfg).Portal("main").As(fabric.Root())
	a, _, err := fs.Make(t.Context(), fs.Root(), "f", fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o666})
	if err != nil {
		t.Fatal(err)
	}
	f, err := fs.Open(t.Context(), a.Ino, fabric.OpenRead|fabric.OpenWrite)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close(context.Background()) })
	return blocks{t, f}
}

func (b blocks) write(i int) error {
	_, _, err := b.f.WriteAt(b.t.Context(), block(i), int64(i)<<20)
	return err
}

func (b blocks) read(n int) {
	b.t.Helper()
	p := make([]byte, 1<<20)
	for i := range n {
		if n, err := b.f.ReadAt(b.t.Context(), p, int64(i)<<20); err != nil || !bytes.Equal(p[:n], block(i)) {
			b.t.Fatalf("block %d: %d bytes, %v", i, n, err)
		}
	}
}

// A spoke writes and reads twice what its disk holds: writers wait for the flush, the cache makes room
// for them, and readers go past it.
func TestMoreThanTheDisk(t *testing.T) {
	testenv.Long(t)
	b := openBlocks(t, smallDisk(t, "12m"), spoke.Config{FullWait: time.Minute})
	for i := range 24 {
		if i == 10 { // from here on the cache has what the journal needs
			b.read(i)
		}
		if err := b.write(i); err != nil {
			t.Fatalf("block %d: %v", i, err)
		}
	}
	b.read(24)
}

// When others have filled the disk, reads go on and writers are told; when there is room again, writes
// go on, too, without a restart.
func TestFullDisk(t *testing.T) {
	testenv.Long(t)
	path := smallDisk(t, "8m")
	b := openBlocks(t, path, spoke.Config{FullWait: 50 * time.Millisecond})
	filler := filepath.Join(path, "others")
	if err := os.WriteFile(filler, make([]byte, 8<<20), 0o600); !errors.Is(err, unix.ENOSPC) {
		t.Fatal("the disk is not full: ", err)
	}
	if err := b.write(0); !errors.Is(err, fabric.NoSpace) {
		t.Errorf("on a full disk: %v", err)
	}
	if n, err := b.f.ReadAt(t.Context(), make([]byte, 10), 0); n != 0 || err != nil {
		t.Errorf("a refused write left %d bytes, %v", n, err)
	}
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(b.write(0), b.f.Sync(t.Context())); err != nil {
		t.Fatal("with room again: ", err)
	}
	if err := os.WriteFile(filler, make([]byte, 8<<20), 0o600); !errors.Is(err, unix.ENOSPC) {
		t.Fatal("the disk is not full: ", err)
	}
	b.read(1)
}
