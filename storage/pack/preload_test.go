package pack

import (
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/storage"
)

func TestShuffledFilesShareGetsThroughTheCache(t *testing.T) { synctest.Test(t, readShuffled) }

func readShuffled(t *testing.T) {
	const count, size, packSize = 600, 20_000, 3 << 20
	s, b, _ := start(t, Config{Target: packSize, Gap: 1, Linger: 100 * time.Millisecond}, testHasher)
	files := storeFiles(t, s, count, 1, size)
	rand.New(rand.NewPCG(3, 4)).Shuffle(count, func(i, j int) { files[i], files[j] = files[j], files[i] })
	read := func(files []stored, room int64, cache *mapCache) (gets, bytes int) {
		cfg, deps := s.cfg, s.deps
		cfg.Preload, deps.Cache = room, cache
		cold := New(cfg, deps)
		b.gets, b.got = 0, 0
		for _, f := range files {
			fetchAll(t, cold, storage.Demand, []storage.Ref{f.root})
			fetchAll(t, cold, storage.Demand, f.chunks)
		}
		return b.gets, int(b.got)
	}
	if gets, bytes := read(files, 1<<30, &mapCache{}); gets > count/10 || bytes > count*size*5/4 {
		t.Errorf("an epoch took %d GETs and %d bytes", gets, bytes)
	}
	if _, bytes := read(files[:40], packSize, &mapCache{}); bytes > 40*size+packSize+1<<20 {
		t.Errorf("with room for one pack, 40 files took %d bytes", bytes)
	}
	if _, bytes := read(files, 1<<30, &mapCache{forgetful: true}); bytes > count*size*5/2 {
		t.Errorf("with a cache that keeps nothing, an epoch took %d bytes", bytes)
	}
}

func TestAnUnusedPreloadedPackMakesRoom(t *testing.T) {
	table, now := preloads{maxLoading: 1, packs: map[string]*scatteredPack{}}, time.Now()
	preloads := func(key string) bool {
		for range scatteredToPreload {
			if loaded, must := table.noteScattered(Location{Key: key, Size: 100}, 1, 100, now); must {
				table.finish(key, loaded, true)
				return true
			}
		}
		return false
	}
	if !preloads("a") || preloads("b") {
		t.Fatal("want room for exactly one pack")
	}
	if table.noteHit("a", 100, now); !preloads("b") || preloads("c") {
		t.Fatal("a pack that has been read must make room for one more")
	}
	if now = now.Add(preloadPatience); !preloads("c") {
		t.Fatal("a pack that nobody reads keeps its room")
	}
}

// readStrays reads the first 20 chunks of a pack over slow connections, and then four chunks that lie far apart.
func readStrays(t *testing.T, perRead int) (b *pacedBucket, preloaded bool) {
	writer, stored, x := start(t, Config{}, testHasher)
	chunks := storeFiles(t, writer, 1, 240, 64<<10)[0].chunks
	b = &pacedBucket{Bucket: stored, rate: 5e6}
	s := New(Config{Preload: 1 << 30}, Deps{Bucket: b, Index: x, Hasher: testHasher, Cache: &mapCache{}, Wall: time.Now})
	for part := range slices.Chunk(chunks[:20], perRead) {
		fetchAll(t, s, storage.Demand, part)
	}
	for _, i := range []int{230, 190, 150, 110} {
		fetchAll(t, s, storage.ReadAhead, chunks[i:i+1])
	}
	time.Sleep(2 * holdTime)
	return b, s.preloads.unread > 0
}

func TestAStreamsStrayReadsDoNotPreloadItsPack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if _, preloaded := readStrays(t, 1); preloaded {
			t.Error("the pack was preloaded")
		}
	})
}

func TestSlowConnectionsPreloadAPackSideBySide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if b, preloaded := readStrays(t, 20); !preloaded || b.longest > leastReach*3/2 {
			t.Errorf("the pack was preloaded: %v; the longest GET has %d bytes", preloaded, b.longest)
		}
	})
}
