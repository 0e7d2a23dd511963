package state_test

import (
	"encoding/binary"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/state"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

// perPack is how many chunks of 64 KiB are in a pack.
const perPack = 240

// chunkOf is the nth chunk's ref.
func chunkOf(n int) (r storage.Ref) {
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], uint64(n))
	rand.NewChaCha8(seed).Read(r.Sum[:])
	r.Len = 60_000 + uint32(n%9_000)
	return r
}

// TestIndexIsSmallAndFlat loads chunks into the index as a hub does: at most 60 bytes each on disk, and
// finding one reads about one block from disk however many there are. SPOKEFS_CHUNKS says how many;
// `make index` loads ten million.
func TestIndexIsSmallAndFlat(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("takes minutes under the race detector, where Pebble checks itself at each read")
	}
	n, cfg := 60_000, state.Config{Cache: 1 << 20, MemTable: 512 << 10} // so that few do not fit either
	if s, err := strconv.Atoi(os.Getenv("SPOKEFS_CHUNKS")); err == nil {
		n, cfg = s, state.Config{}
	}
	path := t.TempDir()
	dir, err := disk.OS(path)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Apply = func(v kv.View, index uint64, cmd []byte) []byte {
		c, err := namespace.DecodeCommand(cmd)
		if err != nil {
			t.Fatal(err)
		}
		res := namespace.Apply(v, index, c)
		return namespace.AppendResult(nil, &res)
	}
	m, err := state.Open(cfg, dir)
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	index := uint64(0)
	apply := func(ops ...namespace.Op) {
		index++
		p := m.Apply([]uint64{index}, [][]byte{namespace.AppendCommand(nil, &namespace.Command{Wall: fabric.Time(index), Ops: ops})})
		if res, err := namespace.DecodeResult(p[0]); err != nil || res.Ops[0].Code != fabric.OK {
			t.Fatal(res, err)
		}
	}
	next := n / 100
	for at := 0; at < n; at += perPack {
		end := &namespace.PackEnd{Key: "main-0123456789abcdef/7f/01KD0000000000000000000000-0123456789abcdef-" + strconv.Itoa(at), Size: 16 << 20}
		for i := range perPack {
			r := chunkOf(at + i)
			end.Entries = append(end.Entries, namespace.PackEntry{Ref: r, Kind: storage.Chunk, Form: storage.Zstd, Off: uint32(16 + i*60_000), Len: r.Len * 9 / 10})
		}
		apply(&namespace.PackBegin{Key: end.Key})
		apply(end)
		if at+perPack >= next {
			lookup(t, m, next)
			next *= 10
		}
	}
	if err := m.Checkpoint("measured"); err != nil {
		t.Fatal(err)
	}
	var size int64
	if err := filepath.WalkDir(filepath.Join(path, "measured"), func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		st, err := d.Info()
		if err == nil && filepath.Ext(d.Name()) == ".sst" {
			size += st.Size()
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	each := float64(size) / float64(n)
	t.Logf("%d chunks: %.1f bytes each", n, each)
	if each > 60 || each < 16 {
		t.Errorf("%.1f bytes for a chunk, want at most 60", each)
	}
}

// lookup measures what it costs to find a chunk among the first n, once they are on disk.
func lookup(t *testing.T, m *state.Machine, n int) {
	if err := m.Checkpoint("flushed"); err != nil {
		t.Fatal(err)
	}
	defer m.Forget("flushed")
	for m.Compacting() {
		time.Sleep(time.Millisecond)
	}
	v, done := m.View()
	defer done()
	const tries = 10_000
	find := func(from int) {
		for i := from; i < from+tries; i++ {
			if _, ok := namespace.Locate(v, chunkOf(i*7919%n)); !ok {
				t.Fatalf("chunk %d is lost", i*7919%n)
			}
		}
	}
	find(0) // others first, which brings filters and index blocks into the cache
	touched0, read0 := m.Blocks()
	began := cpu(t)
	find(tries)
	took := (cpu(t) - began) / tries
	touched, read := m.Blocks()
	each := float64(read-read0) / tries
	t.Logf("%d chunks: a look-up reads %.2f blocks from disk, looks at %.1f, takes %v of CPU", n, each, float64(touched-touched0)/tries, took)
	if each > 2 {
		t.Errorf("%.2f blocks are read for a look-up, want at most 2", each)
	}
}

// cpu is the processor time that this process has used.
func cpu(t *testing.T) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		t.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
