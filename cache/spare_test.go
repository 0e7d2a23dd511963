package cache

import (
	"context"
	"iter"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/mem"
	"github.com/spokefs/spokefs/storage/transfer"
)

// writer is a Peer that has written some blobs, and the only one of its Site.
type writer struct{ blobs transfer.Blobs }

func (w *writer) Fetch(ctx context.Context, how transfer.Request, refs []storage.Ref, _ []Run) iter.Seq2[storage.Blob, error] {
	return w.blobs.Fetch(ctx, how, refs)
}
func (*writer) Avoid(error)          {}
func (*writer) FormerOwner(Run) Peer { return nil }
func (*writer) Lender(Run) Peer      { return nil }
func (*writer) PeerBytes() int64     { return 0 }
func (*writer) HasPeers() bool       { return true }
func (*writer) Owner(Run) Peer       { return nil }

const spareBlob = 100_000

// spareRig returns a rig whose cache holds a little over 40 blobs, and a function that makes blobs.
func spareRig(t *testing.T) (r *rig, peer *writer, blobs func(first, count int) []storage.Ref) {
	r = newRig(t, Config{})
	peer = &writer{r.blobs.Blobs}
	r.reopenInSite(disk.NewMem(), peer)
	return r, peer, func(first, count int) (refs []storage.Ref) {
		for i := range count {
			ref, _ := r.put(byte(first+i), spareBlob)
			refs = append(refs, ref)
		}
		return refs
	}
}

func (r *rig) reopenInSite(dir disk.Dir, site Site) {
	r.store.Close()
	store, err := Open(Config{Capacity: 44 * spareBlob}, Deps{Disk: dir, Blobs: r.blobs, Verify: r.hasher.Verify, Site: site})
	if err != nil {
		r.t.Fatal(err)
	}
	r.store = store
}

func (r *rig) cached(refs []storage.Ref) (n int) {
	for _, ref := range refs {
		if r.store.Has(ref) {
			n++
		}
	}
	return n
}

func TestOfferedBlobsDisplaceNoDataSet(t *testing.T) {
	read := func(r *rig, refs []storage.Ref) {
		for _, ref := range refs {
			if _, err := r.store.ReadAt(t.Context(), ref, make([]byte, ref.Len), 0); err != nil {
				t.Fatal(err)
			}
		}
	}
	warm := func(r *rig, refs []storage.Ref) {
		if err := r.store.Fill(t.Context(), storage.Prefetch, refs); err != nil {
			t.Fatal(err)
		}
	}
	for name, load := range map[string]func(*rig, []storage.Ref){
		"read once":  read,
		"read twice": func(r *rig, refs []storage.Ref) { read(r, refs); read(r, refs) },
		"warmed":     warm,
		"kept":       func(r *rig, refs []storage.Ref) { warm(r, refs); r.store.Keep(refs, 1) },
	} {
		r, peer, blobs := spareRig(t)
		dataSet, checkpoint := blobs(0, 30), blobs(100, 30)
		load(r, dataSet)
		if _, err := r.store.FillSpare(t.Context(), peer, checkpoint); err != nil {
			t.Fatal(err)
		}
		if kept, taken := r.cached(dataSet), r.cached(checkpoint); kept != len(dataSet) || taken < 5 {
			t.Errorf("%s: %d blobs of the data set are left, and %d were taken", name, kept, taken)
		}
	}
}

func TestOfferedBlobsReplaceOlderOnes(t *testing.T) {
	r, peer, blobs := spareRig(t)
	script := blobs(200, 1)[0] // it is older than all of them, and has been read
	if _, err := r.store.ReadAt(t.Context(), script, make([]byte, script.Len), 0); err != nil {
		t.Fatal(err)
	}
	for i := range 4 {
		checkpoint := blobs(30*i, 30)
		if _, err := r.store.FillSpare(t.Context(), peer, checkpoint); err != nil || r.cached(checkpoint) != len(checkpoint) {
			t.Errorf("checkpoint %d: %d blobs were taken: %v", i, r.cached(checkpoint), err)
		}
		r.store.Keep(checkpoint, 1) // as read-ahead does, while i readers restore it
		for _, ref := range slices.Repeat(checkpoint, i) {
			if _, err := r.store.ReadAt(t.Context(), ref, make([]byte, ref.Len), 0); err != nil {
				t.Fatal(err)
			}
		}
		r.store.Keep(checkpoint, 0)
	}
}

func TestOfferedBlobsNeverComeFromTheHub(t *testing.T) {
	r, peer, blobs := spareRig(t)
	peer.blobs = mem.New(r.hasher)
	if _, err := r.store.FillSpare(t.Context(), peer, blobs(0, 3)); err == nil || len(r.blobs.fetched) > 0 {
		t.Errorf("%d blobs came from the hub: %v", len(r.blobs.fetched), err)
	}
}
