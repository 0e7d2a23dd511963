package randperm

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"os"
	"slices"
	"testing"
)

// golden holds the vectors that testdata/golden.py took from PyTorch.
type golden struct {
	Perms []struct {
		Seed   uint64
		N      int
		Head   []int32
		SHA256 string
	}
	Shards []struct {
		Seed, Epoch       uint32
		N, Replicas, Rank int
		Indices           []int32
	}
}

func loadGolden(t *testing.T) golden {
	t.Helper()
	text, err := os.ReadFile("testdata/golden.json")
	if err != nil {
		t.Fatal(err)
	}
	var g golden
	if err := json.Unmarshal(text, &g); err != nil || len(g.Perms) == 0 || len(g.Shards) == 0 {
		t.Fatalf("golden.json has no vectors: %v", err)
	}
	return g
}

func TestPermMatchesPyTorch(t *testing.T) {
	for _, want := range loadGolden(t).Perms {
		p := Perm(uint32(want.Seed), want.N)
		h := sha256.New()
		binary.Write(h, binary.LittleEndian, p)
		if hex.EncodeToString(h.Sum(nil)) != want.SHA256 {
			t.Errorf("seed %d, n %d: got a permutation starting %v, want %v", want.Seed, want.N, p[:10], want.Head)
		}
	}
}

func TestShardMatchesDistributedSampler(t *testing.T) {
	for _, want := range loadGolden(t).Shards {
		if got := Shard(Perm(want.Seed+want.Epoch, want.N), want.Replicas, want.Rank); !slices.Equal(got, want.Indices) {
			t.Errorf("%+v: got %v", want, got)
		}
	}
}

func TestEmpty(t *testing.T) {
	if got := Shard(Perm(1, 0), 4, 3); len(got) != 0 {
		t.Errorf("got %v", got)
	}
}

func TestPairRecoversAnySeed(t *testing.T) {
	const n = 8_000_000
	for _, seed := range []uint32{0, 0x7fffffff, 0x80000001, 0xdeadbeef} {
		g := NewGenerator(seed)
		var draws [PairDistance + 1]uint32
		g.Fill(draws[:])
		pair := NewPair(n, int32(draws[0]%n), PairDistance+int32(draws[PairDistance]%(n-PairDistance)))
		var found []uint32
		for pair.Step(func(seed uint32) { found = append(found, seed) }) > 0 {
		}
		var first [1]uint32
		FirstDraws([]uint32{seed}, first[:])
		if !slices.Contains(found, seed) || len(found) > 2 || first[0] != draws[0] {
			t.Errorf("seed %#x: found %#x; first draw %d, want %d", seed, found, first[0], draws[0])
		}
	}
}
