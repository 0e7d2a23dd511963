package pack

import (
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/manifest"
	"github.com/spokefs/spokefs/storage/transfer"
)

// stored is a file in packs.
type stored struct {
	root   storage.Ref
	chunks []storage.Ref
}

// storeFiles stores n files of so many chunks. Each file has one manifest node, that of its first chunk.
func storeFiles(t *testing.T, s *Store, n, chunks, chunkSize int) []stored {
	t.Helper()
	source := rand.NewChaCha8([32]byte{1})
	var files []stored
	var blobs []storage.Blob
	for range n {
		var f stored
		for i := range chunks {
			raw := make([]byte, chunkSize)
			source.Read(raw)
			b := storage.Blob{Ref: testHasher.Chunk(raw), Kind: storage.Chunk, Form: storage.Raw, Data: raw}
			f.chunks, blobs = append(f.chunks, b.Ref), append(blobs, b)
			if i == 0 {
				_, root := manifest.Single(testHasher, raw)
				f.root, blobs = root.Ref, append(blobs, root)
			}
		}
		files = append(files, f)
	}
	for part := range slices.Chunk(blobs, storage.MaxBatch) {
		if err := s.Put(t.Context(), storage.Upload, part); err != nil {
			t.Fatal(err)
		}
	}
	return files
}

// fetchAll fetches blobs, verifies them and returns their bytes.
func fetchAll(t *testing.T, s *Store, c storage.Class, refs []storage.Ref) (n int) {
	t.Helper()
	for b, err := range s.Fetch(t.Context(), transfer.Request{Class: c}, refs) {
		if err == nil {
			_, err = testHasher.Verify(b, nil)
		}
		if err != nil {
			t.Error(err)
		}
		n += len(b.Data)
	}
	return n
}

func TestShuffledReadsWasteLittle(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("counts bytes for a single caller, which is slow under the race detector")
	}
	for name, c := range map[string]struct{ files, chunks, chunkSize, read, filesPerFetch, chunksPerFetch int }{
		"tiny files":               {3000, 1, 20_000, 300, 1, 1},
		"tiny files in batches":    {3000, 1, 20_000, 1500, 250, 250},
		"small files":              {600, 2, 55_000, 115, 1, 2},
		"small files in batches":   {600, 2, 55_000, 600, 32, 64},
		"medium files in pieces":   {130, 8, 64_000, 65, 1, 2},
		"large files, a few reads": {24, 40, 73_000, 12, 1, 16},
	} {
		read := func(t *testing.T) {
			s, b, _ := start(t, Config{}, testHasher)
			files := storeFiles(t, s, c.files, c.chunks, c.chunkSize)
			rand.New(rand.NewPCG(3, 4)).Shuffle(len(files), func(i, j int) { files[i], files[j] = files[j], files[i] })
			cold, wanted := New(s.cfg, s.deps), 0
			for batch := range slices.Chunk(files[:c.read], c.filesPerFetch) {
				var roots, chunks []storage.Ref
				for _, f := range batch {
					roots, chunks = append(roots, f.root), append(chunks, f.chunks...)
				}
				wanted += fetchAll(t, cold, storage.Demand, roots)
				for part := range slices.Chunk(chunks, c.chunksPerFetch) {
					wanted += fetchAll(t, cold, storage.ReadAhead, part)
				}
			}
			ratio := float64(b.got) / float64(wanted)
			t.Logf("%d GETs for %d files read %.2f times the bytes wanted", b.gets, c.read, ratio)
			if ratio > 1.3 {
				t.Error("want at most 1.3")
			}
		}
		t.Run(name, func(t *testing.T) { synctest.Test(t, read) })
	}
}

// Tests that count GETs run in virtual time, because the Store sizes its GETs by how long they take.
func TestSequentialReadsTakeOneGetPerPack(t *testing.T) { synctest.Test(t, readSequentially) }

func readSequentially(t *testing.T) {
	s, b, x := start(t, Config{}, testHasher)
	chunks := storeFiles(t, s, 1, 1800, 73_000)[0].chunks
	for name, swap := range map[string]bool{"in order": false, "requests overtake each other": true} {
		cold, wanted := New(s.cfg, s.deps), 0
		b.gets, b.got = 0, 0
		parts := slices.Collect(slices.Chunk(chunks, 14))
		for i := 1; swap && i+1 < len(parts); i += 3 {
			parts[i], parts[i+1] = parts[i+1], parts[i]
		}
		for _, part := range parts {
			wanted += fetchAll(t, cold, storage.ReadAhead, part)
		}
		t.Logf("%s: %d GETs for %d packs", name, b.gets, len(x.ended))
		if b.gets > len(x.ended)+8 || b.got > wanted*102/100 {
			t.Errorf("%s: %d GETs of %d bytes for %d bytes in %d packs", name, b.gets, b.got, wanted, len(x.ended))
		}
	}
}

// A spoke sends several fetches of 4 MiB at once, so the first one to reach a pack may ask for any part of it.
func TestAStreamMayEnterAPackAnywhere(t *testing.T) { synctest.Test(t, enterPacksAnywhere) }

func enterPacksAnywhere(t *testing.T) {
	s, b, x := start(t, Config{}, testHasher)
	chunks := storeFiles(t, s, 1, 1800, 73_000)[0].chunks
	cold, wanted := New(s.cfg, s.deps), 0
	b.gets, b.got = 0, 0
	parts := slices.Collect(slices.Chunk(chunks, 57))
	for together := range slices.Chunk(parts[4:], 4) {
		slices.Reverse(together)
	}
	for _, part := range parts {
		wanted += fetchAll(t, cold, storage.ReadAhead, part)
	}
	t.Logf("%d GETs for %d packs", b.gets, len(x.ended))
	if b.gets > len(x.ended)+4 || b.got > wanted*102/100 {
		t.Errorf("%d GETs of %d bytes for %d bytes in %d packs", b.gets, b.got, wanted, len(x.ended))
	}
}

func TestConcurrentReadersGetRightBytes(t *testing.T) {
	s, _, _ := start(t, Config{Target: 1 << 20, Cache: 2 << 20, Whole: 50_000}, testHasher)
	chunks := storeFiles(t, s, 1, 500, 10_000)[0].chunks
	cold := New(s.cfg, s.deps)
	var wg sync.WaitGroup
	for g := range 6 {
		wg.Go(func() {
			for part := range slices.Chunk(chunks[g*30:], 1+3*g) {
				fetchAll(t, cold, storage.Demand, part)
			}
		})
	}
	wg.Wait()
}

// mapCache is a BlobCache. If forgetful, it claims blobs that it cannot read.
type mapCache struct {
	blobs     sync.Map
	forgetful bool
}

func (c *mapCache) Has(ref storage.Ref) bool {
	_, ok := c.blobs.Load(ref)
	return ok
}

func (c *mapCache) ReadCached(ref storage.Ref, p []byte) bool {
	data, ok := c.blobs.Load(ref)
	return ok && !c.forgetful && copy(p, data.([]byte)) == len(p)
}

func (c *mapCache) Add(ref storage.Ref, _ storage.Kind, data []byte) {
	c.blobs.Store(ref, slices.Clone(data))
}

func TestBlobsAreCachedOnTheSecondMiss(t *testing.T) {
	s, b, _ := start(t, Config{Cache: 1}, testHasher)
	blobs := []storage.Blob{noise(1, missSpan), testHasher.Seal(storage.Chunk, make([]byte, 50_000), nil)}
	if err := s.Put(t.Context(), storage.Upload, blobs); err != nil {
		t.Fatal(err)
	}
	cache := &mapCache{}
	s.deps.Cache = cache
	for _, step := range []struct {
		class     storage.Class
		forgetful bool
		gets      int
	}{
		{storage.Scrub, false, 1}, {storage.Scrub, false, 1}, {storage.Demand, false, 1}, {storage.Demand, false, 1},
		{storage.Demand, false, 0}, {storage.Demand, true, 1},
	} {
		b.gets, cache.forgetful = 0, step.forgetful
		fetchAll(t, s, step.class, []storage.Ref{blobs[0].Ref, blobs[1].Ref})
		if b.gets != step.gets {
			t.Errorf("%+v: %d GETs", step, b.gets)
		}
	}
}
