package crashfs

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func mounted(t *testing.T) *Disk {
	harness.Root(t)
	d, err := Mount(t.TempDir())
	if err != nil {
		harness.Lacking(t, err)
	}
	t.Cleanup(func() { must(t, d.Unmount()) })
	return d
}

func fsync(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// What was synced is always there. Of the rest, over some cuts: nothing, pieces, and all.
func TestCut(t *testing.T) {
	testenv.Long(t)
	d, chance := mounted(t), rand.New(rand.NewPCG(1, 1))
	content := bytes.Repeat([]byte("sixteen bytes..."), 2000)
	synced, unsynced := filepath.Join(d.dir, "synced"), filepath.Join(d.dir, "unsynced")
	fates := map[string]int{}
	for range 40 {
		must(t, errors.Join(os.RemoveAll(unsynced), os.WriteFile(synced, content, 0o600), fsync(synced), fsync(d.dir)))
		must(t, errors.Join(os.WriteFile(unsynced, content, 0o600), d.Cut(chance)))
		if got, err := os.ReadFile(synced); err != nil || !bytes.Equal(got, content) {
			t.Fatalf("what was synced has %d bytes, %v", len(got), err)
		}
		switch got, err := os.ReadFile(unsynced); {
		case err != nil:
			fates["no name"]++
		case len(got) == 0:
			fates["empty"]++
		case bytes.Equal(got, content):
			fates["whole"]++
		default:
			fates["torn"]++
		}
	}
	if len(fates) != 4 {
		t.Errorf("what was not synced: %v", fates)
	}
}

func TestFull(t *testing.T) {
	testenv.Long(t)
	d := mounted(t)
	write := func() error { return os.WriteFile(filepath.Join(d.dir, "file"), []byte("text"), 0o600) }
	d.Full.Store(true)
	if err := write(); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("a full disk answers %v", err)
	}
	d.Full.Store(false)
	must(t, write())
}
