package node

import (
	"context"
	"crypto/rand"
	"log/slog"
	"testing"

	"github.com/spokefs/spokefs/fabric"
)

// warm gives a portal's view with a file of size bytes that is published, leased and cached, and the
// file open.
func warm(tb testing.TB, size int) (fabric.FS, fabric.File) {
	tb.Helper()
	ctx := context.Background()
	l, err := Local(ctx, tb.TempDir(), slog.New(slog.DiscardHandler))
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { l.Close(ctx) })
	p, err := l.Portals.Portal("main")
	if err != nil {
		tb.Fatal(err)
	}
	fs := p.As(fabric.Root())
	a, _, err := fs.Make(ctx, fs.Root(), "x", fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644})
	if err != nil {
		tb.Fatal(err)
	}
	f, err := fs.Open(ctx, a.Ino, fabric.OpenRead|fabric.OpenWrite)
	if err != nil {
		tb.Fatal(err)
	}
	content := make([]byte, size)
	rand.Read(content)
	if _, _, err := f.WriteAt(ctx, content, 0); err != nil {
		tb.Fatal(err)
	}
	if err := f.Sync(ctx); err != nil {
		tb.Fatal(err)
	}
	readWhole(tb, f, make([]byte, size))
	return fs, f
}

func readWhole(tb testing.TB, f fabric.File, p []byte) {
	const step = 128 << 10
	for off := 0; off < len(p); off += step {
		part := p[off:min(off+step, len(p))]
		if n, err := f.ReadAt(context.Background(), part, int64(off)); err != nil || n != len(part) {
			tb.Fatal(n, err)
		}
	}
}

// leastAllocs returns the allocations per call of f in the quietest of several rounds. The count covers the whole
// process, so the hub's background work adds to some rounds, whereas what f allocates is in all of them.
func leastAllocs(calls int, f func()) float64 {
	least := testing.AllocsPerRun(calls, f)
	for round := 0; round < 50 && least > 0; round++ {
		least = min(least, testing.AllocsPerRun(calls, f))
	}
	return least
}

// What is leased and cached costs no allocation below the front end.
func TestWarmReadsDoNotAllocate(t *testing.T) {
	if testing.Short() {
		t.Skip("allocations are counted without the race detector, which the short run has")
	}
	const size = 3 << 20
	fs, f := warm(t, size)
	p := make([]byte, size)
	if n := leastAllocs(1, func() { readWhole(t, f, p) }); n >= 1 { // on a busy machine, no longer round is quiet
		t.Errorf("a whole read makes %v allocations", n)
	}
	if n := leastAllocs(1000, func() {
		if _, err := fs.Lookup(t.Context(), fs.Root(), "x"); err != nil {
			t.Fatal(err)
		}
		if _, err := fs.Stat(t.Context(), f.Ino()); err != nil {
			t.Fatal(err)
		}
	}); n >= 1 {
		t.Errorf("a look makes %v allocations", n)
	}
}

// BenchmarkWarmRead is a whole file of 16 MiB through the spoke, in reads of 128 KiB.
func BenchmarkWarmRead(b *testing.B) {
	const size = 16 << 20
	_, f := warm(b, size)
	p := make([]byte, size)
	b.SetBytes(size)
	b.ReportAllocs()
	for b.Loop() {
		readWhole(b, f, p)
	}
}

// BenchmarkWarmSmallFile looks up, opens, reads and closes a cached file of 4 KiB.
func BenchmarkWarmSmallFile(b *testing.B) {
	ctx, p := b.Context(), make([]byte, 4<<10)
	fs, _ := warm(b, len(p))
	b.ReportAllocs()
	for b.Loop() {
		a, err := fs.Lookup(ctx, fs.Root(), "x")
		if err != nil {
			b.Fatal(err)
		}
		f, err := fs.Open(ctx, a.Ino, fabric.OpenRead)
		if err != nil {
			b.Fatal(err)
		}
		readWhole(b, f, p)
		if err := f.Close(ctx); err != nil {
			b.Fatal(err)
		}
	}
}
