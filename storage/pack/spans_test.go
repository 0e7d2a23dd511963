package pack

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/storage"
)

func TestStreamsDoNotEvictEachOthersPacks(t *testing.T) { synctest.Test(t, readFourStreams) }

func readFourStreams(t *testing.T) {
	const streams, length, perFetch = 4, 480, 8
	s, b, x := start(t, Config{Target: 6 << 20, Cache: 12 << 20, Ahead: 48 << 20}, testHasher)
	files := storeFiles(t, s, streams, length, 73_000)
	cold, wanted := New(s.cfg, s.deps), 0
	for at := 0; at < length; at += perFetch {
		for _, f := range files {
			wanted += fetchAll(t, cold, storage.ReadAhead, f.chunks[at:at+perFetch])
		}
	}
	t.Logf("%d GETs for %d packs read %.2f times the bytes wanted", b.gets, len(x.ended), float64(b.got)/float64(wanted))
	if b.gets > 4*len(x.ended) || b.got > wanted*110/100 {
		t.Error("want at most 4 GETs for each pack, and 1.1 times the bytes")
	}
}

func TestReadAheadIsHeldWhileItIsAwaited(t *testing.T) {
	for name, end := range map[string]func(t *testing.T, s *Store, key string, rest []storage.Ref){
		"the reader finishes": func(t *testing.T, s *Store, _ string, rest []storage.Ref) { fetchAll(t, s, storage.Demand, rest) },
		"the reader leaves":   func(*testing.T, *Store, string, []storage.Ref) { time.Sleep(2 * holdTime) },
		"the pack is dropped": func(_ *testing.T, s *Store, key string, _ []storage.Ref) { s.chunks.dropPack(key) },
	} {
		synctest.Test(t, func(t *testing.T) {
			s, b, x := start(t, Config{Cache: 1, Ahead: 1 << 20, Whole: 1}, testHasher)
			_, refs := putNoise(t, s, 1, 8, 20_000)
			for ref := range slices.Chunk(refs[:4], 1) {
				fetchAll(t, s, storage.Demand, ref)
				putNoise(t, s, 2, 1, 20_000) // evicts all that is not held
				time.Sleep(holdTime / 2)
			}
			end(t, s, x.ended[0], refs[4:])
			synctest.Wait()
			if b.gets != 1 || s.chunks.held != 0 || len(s.chunks.byPack) != 0 {
				t.Errorf("%s: %d GETs; %d bytes are held, and %d packs are in memory", name, b.gets, s.chunks.held, len(s.chunks.byPack))
			}
		})
	}
}

func TestReadAheadIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _, _ := start(t, Config{Cache: 100_000, Ahead: 200_000, Whole: 1}, testHasher)
		cold := New(s.cfg, s.deps)
		for seed := range uint64(8) {
			_, refs := putNoise(t, s, seed, 4, 20_000)
			fetchAll(t, cold, storage.Demand, refs[:1])
		}
		if n := len(cold.chunks.byPack); n != 3 {
			t.Errorf("%d packs are in memory, want two that are held and a recent one", n)
		}
	})
}
