package cache

import (
	"log/slog"
	"testing"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/storagetest"
)

// openOn opens the rig's cache anew on another disk.
func (r *rig) openOn(cfg Config, d disk.Dir) {
	r.t.Helper()
	s, err := Open(cfg, Deps{Disk: d, Blobs: r.blobs, Verify: r.hasher.Verify, Slog: slog.New(slog.DiscardHandler)})
	if err != nil {
		r.t.Fatal(err)
	}
	r.store = s
}

// Whenever the power is lost, what is read afterwards is right: what the cache lost it fetches.
func TestPowerLoss(t *testing.T) {
	t.Run("clear", func(t *testing.T) { testPowerLoss(t, func(d disk.Dir) disk.Dir { return d }) })
	t.Run("encrypted", func(t *testing.T) { testPowerLoss(t, encrypted) })
}

func encrypted(d disk.Dir) disk.Dir {
	return disk.Encrypted(d, disk.Encryption{Key: [32]byte{1}, Disposable: true})
}

func testPowerLoss(t *testing.T, form func(disk.Dir) disk.Dir) {
	cfg := Config{Capacity: 200_000, Segment: 100_000} // one segment goes on the way
	r := newRig(t, cfg)
	first := r.store
	t.Cleanup(func() { first.Close() })
	var refs []storage.Ref
	var want [][]byte
	for i, n := range []int{10, 40_000, 70_000, 16 << 10, 60_000, 90_000} {
		ref, raw := r.put(byte(i), n)
		refs, want = append(refs, ref), append(want, raw)
	}
	var losses []*disk.Mem
	r.openOn(cfg, form(storagetest.Cuts(1, []int{0, 30, 70, 100}, func(left *disk.Mem) { losses = append(losses, left) })))
	for i := range refs {
		r.read(refs[i], want[i])
	}
	if err := r.store.Close(); err != nil {
		t.Fatal(err)
	}
	kept := int64(0)
	for _, left := range losses {
		r.openOn(cfg, form(left))
		for i := range refs {
			r.read(refs[i], want[i])
		}
		kept += r.store.Stats().Hits
		if err := r.store.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if len(losses) == 0 || kept == 0 {
		t.Errorf("%d losses, after which %d chunks were still there", len(losses), kept)
	}
}

// Reads bypass a cache whose disk is full, and the cache fills again once there is room.
func TestFullDisk(t *testing.T) {
	r := newRig(t, Config{})
	r.store.Close()
	var full disk.Full
	r.openOn(Config{}, disk.Faulty(disk.NewMem(), full.Plan))
	a, rawA := r.put(1, 50_000)
	b, rawB := r.put(2, 50_000)
	r.read(a, rawA)
	full.Set(true)
	for range 2 {
		r.read(b, rawB)
		r.read(a, rawA)
	}
	if s := r.store.Stats(); r.blobs.fetched[b] != 2 || r.blobs.fetched[a] != 1 || s.Unwritten != 2 {
		t.Errorf("fetched %d and %d times, %+v", r.blobs.fetched[a], r.blobs.fetched[b], s)
	}
	full.Set(false)
	for range 2 {
		r.read(b, rawB)
	}
	if r.blobs.fetched[b] != 3 {
		t.Errorf("with room again it was fetched %d times, not once more", r.blobs.fetched[b])
	}
}
