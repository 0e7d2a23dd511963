package cache

import (
	"bytes"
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
	if _, err := r.store.FillKeep(t.Context(), storage.ReadAhead, f.refs, 2); err != nil {
		t.Fatal(err)
	}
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

func TestThePageCacheAbsorbsWhatASlowDiskCannotTake(t *testing.T) {
	var u uncachedWrites
	now := time.Now()
	for i := range maxUncachedWrites + 1 {
		if u.begin(now) != (i < maxUncachedWrites) {
			t.Errorf("write %d", i)
		}
	}
	if u.end(now, now.Add(time.Millisecond)); !u.begin(now) {
		t.Error("a quick write has not made room")
	}
	late := now.Add(slowUncachedWrite)
	if u.end(now, late); u.begin(late) || !u.begin(late.Add(uncachedPause)) {
		t.Error("want a pause after a slow write")
	}
}
