package cache

import (
	"bytes"
	"runtime"
	"testing"
	"time"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

func TestReadAheadIsOnTheDiskAndIsReadFromMemory(t *testing.T) {
	r := newRig(t, Config{})
	r.store.Close()
	path := t.TempDir()
	dir, err := disk.OS(path)
	if err != nil {
		t.Fatal(err)
	}
	open := func() {
		r.store = openStore(t, openPool(t, Config{Memory: 16 << 20}, Disk{Dir: dir}), "a", Deps{Blobs: r.blobs, Verify: r.hasher.Verify})
	}
	open()
	f := r.putFile(0, 20)
	if _, err := r.store.FillRuns(t.Context(), FillOptions{Class: storage.ReadAhead, Score: 2}, f.refs, nil); err != nil {
		t.Fatal(err)
	}
	r.awaitWrites(f.refs)
	if st := r.store.Stats(); st.Memory < int64(len(f.raw)) || st.Kept != int64(len(f.raw)) {
		t.Errorf("want the file in memory, and with its score on the disk: %+v", st)
	}
	read := func() Stats {
		got := make([]byte, len(f.raw))
		if err := r.store.ReadParts(t.Context(), storage.Demand, f.parts(got, 0), func() { t.Error("a miss") }); err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(got, f.raw) {
			t.Error("wrong bytes")
		}
		return r.store.Stats()
	}
	if st := read(); st.WarmedUsed != 20 || r.store.State(f.refs[0]).Unread {
		t.Errorf("the reads are not counted: %+v", st)
	}
	r.store.pool.Close()
	open()
	if st := read(); st.FetchedRaw > 0 || st.Corrupt > 0 {
		t.Errorf("after a restart: %+v", st)
	}
}

func TestReadersDoNotWaitForTheWritesOfReadAhead(t *testing.T) {
	r := newRig(t, Config{Memory: 16 << 20})
	for range maxUncachedWrites { // as if the disk hung
		r.store.pool.uncachedWrites <- struct{}{}
	}
	var all []storage.Ref
	for i := range byte(12) {
		f := r.putFile(20*i, 20)
		got := make([]byte, len(f.raw))
		if err := r.store.Fill(t.Context(), storage.ReadAhead, f.refs); err != nil {
			t.Fatal(err)
		}
		if err := r.store.ReadParts(t.Context(), storage.Demand, f.parts(got, 0), func() { t.Error("a miss") }); err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(got, f.raw) {
			t.Error("wrong bytes")
		}
		all = append(all, f.refs...)
	}
	if st := r.store.Stats(); st.Memory == 0 || st.Memory > st.MemoryLimit*5/8 {
		t.Errorf("want about half of the memory used, and the rest written through the page cache: %+v", st)
	}
	for range maxUncachedWrites {
		<-r.store.pool.uncachedWrites
	}
	r.awaitWrites(all)
}

// awaitWrites returns once blobs are on the disk.
func (r *rig) awaitWrites(refs []storage.Ref) {
	deadline := time.Now().Add(time.Minute)
	for _, ref := range refs {
		for stored := false; !stored; runtime.Gosched() {
			if time.Now().After(deadline) {
				r.t.Fatalf("blob %s was never written to the disk", ref)
			}
			r.store.pool.mu.Lock()
			_, stored = r.store.findLocked(ref)
			r.store.pool.mu.Unlock()
		}
	}
}
