package spoke_test

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/internal/testenv"
)

// clientRate is how fast the client writes and reads, in bytes per second. Computing takes no simulated time.
const clientRate = 1e10

// TestOneFileFillsALongLink runs the real protocol in simulated time, so the result does not depend on the machine.
// `make link` runs it with a faster link and a larger file.
func TestOneFileFillsALongLink(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("moves hundreds of megabytes")
	}
	link := cmp.Or(os.Getenv("SPOKEFS_LINK"), "150ms,100mbit")
	size := must[int64](t)(strconv.ParseInt(cmp.Or(os.Getenv("SPOKEFS_MIB"), "256"), 10, 64)) << 20
	synctest.Test(t, func(t *testing.T) {
		h := local.NewCloudHub(t, recipeMemory)
		h.Wire.Window = 0
		for _, write := range []bool{true, false} {
			x := transferFile(t, h, spoke.Config{}, link, size, write)
			if x.share < 0.9 || x.slowestLookup > local.ParseShape(t, link).RTT+20*time.Millisecond {
				t.Error("want 0.9 of the link, and lookups within a round trip and 20 ms")
			}
		}
	})
}

// A connection's window is a fifth of what this link holds, as 4 MiB are at 1.6 Gbit/s and 100 ms.
func TestConnectionsFollowTheLinkUnlessTheyAreLimited(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("moves hundreds of megabytes")
	}
	synctest.Test(t, func(t *testing.T) {
		const link, size = "100ms,400mbit", 192 << 20
		h := local.NewHub(t)
		h.Wire.Window = 1 << 20 // well above a write to the socket, whose bytes the spoke counts all at once
		for _, write := range []bool{true, false} {
			if x := transferFile(t, h, spoke.Config{UploadBatch: 9 << 19}, link, size, write); x.peak < 0.6 || x.conns < 6 || x.conns > 24 {
				t.Error("want most of the link, with 6 to 24 connections")
			}
		}
		h.Wire.MaxContentConns = 3
		if x := transferFile(t, h, spoke.Config{}, link, size, false); x.peak > 0.5 || x.conns > 3 {
			t.Error("want 3 connections, which cannot fill half of the link")
		}
	})
}

// The link carries this file in two round trips. All others go to growing windows and connections, and to the file's end.
func TestWindowsGrowInFewRoundTrips(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("moves hundreds of megabytes")
	}
	synctest.Test(t, func(t *testing.T) {
		h := local.NewHub(t)
		h.Bucket.Latency, h.Wire.Window = 50*time.Millisecond, 4<<20
		for _, write := range []bool{true, false} {
			if x := transferFile(t, h, spoke.Config{}, "100ms,10gbit", 240<<20, write); x.idleTrips > 16 {
				t.Error("want the link to idle for at most 16 round trips")
			}
		}
	})
}

// The link empties this journal in 13 round trips, and the default one in 34 at 10 Gbit/s.
func TestAFileBeyondTheJournalKeepsTheLinkBusy(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("moves a hundred megabytes")
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	for _, cores := range []int{2, 32} {
		runtime.GOMAXPROCS(cores)
		synctest.Test(t, func(t *testing.T) {
			h := local.NewHub(t)
			h.Bucket.Latency = 50 * time.Millisecond
			h.Journal = journal.Config{Quota: 16 << 20, Segment: 4 << 20, KeepFree: 1}
			cfg := spoke.Config{UploadBatch: 9 << 17, UploadWindow: 8 << 20}
			if x := transferFile(t, h, cfg, "100ms,100mbit", 96<<20, true); x.idleTrips > 10 {
				t.Errorf("with %d cores, want the link to idle only at the start and the end", cores)
			}
		})
	}
}

// TestSlopeOfLinks prints the figures of docs/internals/measurements.md (`make slope`). Each connection holds 4 MiB, like a socket
// of an untuned Linux kernel, and the file is SPOKEFS_TRIPS times what the link holds, but at least 512 MiB. The limits are the
// defaults of machines with 16 GiB of memory.
func TestSlopeOfLinks(t *testing.T) {
	testenv.Long(t)
	links := strings.Fields(os.Getenv("SPOKEFS_LINKS"))
	if len(links) == 0 {
		t.Skip("a measurement: run make slope")
	}
	trips := must[int64](t)(strconv.ParseInt(cmp.Or(os.Getenv("SPOKEFS_TRIPS"), "24"), 10, 64))
	for _, link := range links {
		t.Run(link, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h, shape := local.NewCloudHub(t, recipeMemory), local.ParseShape(t, link)
				h.Journal.KeepFree = 1 << 30
				h.KeepPacksOnDisk()
				holds := int64(float64(shape.BitsPerSecond) / 8 * shape.RTT.Seconds())
				for _, write := range []bool{true, false} {
					transferFile(t, h, recipeSpoke, link, max(trips*holds>>20, 512)<<20, write)
				}
			})
		})
	}
}

// transfer is how one file crossed a link.
type transfer struct {
	share         float64 // of the link's rate, from the first byte to the last
	peak          float64 // the same in the best eight round trips
	idleTrips     float64 // the time beyond what the link needs for the bytes, in round trips
	conns         int64   // opened for content
	slowestLookup time.Duration
}

// transferFile writes the file "large" at a new spoke, or reads it there and checks its bytes.
func transferFile(t *testing.T, h *local.Hub, cfg spoke.Config, link string, size int64, write bool) (x transfer) {
	ctx, shape := t.Context(), local.ParseShape(t, link)
	far := h.Shaped(fmt.Sprint("far", time.Now().UnixNano()), cfg, shape, min(2*size+1<<30, 10<<30))
	fs, rate := far.Portal("main").As(fabric.Root()), float64(shape.BitsPerSecond)/8
	var f fabric.File
	what := "read"
	if write {
		what, f = "written", must[fabric.File](t)(fs.Open(ctx, makeFile(t, fs, "large", ""), fabric.OpenWrite))
	} else {
		f = must[fabric.File](t)(fs.Open(ctx, resolve(t, fs, "large"), fabric.OpenRead))
	}
	got, want, noise := make([]byte, 1<<20), make([]byte, 1<<20), rand.NewChaCha8([32]byte{})
	stopLookups, stopSamples, began := timeLookups(t, fs), sampleBusy(far, rate, 8*shape.RTT), time.Now()
	for off := int64(0); off < size; off += int64(len(want)) {
		if noise.Read(want); write {
			if _, _, err := f.WriteAt(ctx, want, off); err != nil {
				t.Fatal(err)
			}
		} else if n, err := f.ReadAt(ctx, got, off); err != nil || !bytes.Equal(got[:n], want) {
			t.Fatalf("at %d: %d bytes, %v", off, n, err)
		}
		time.Sleep(time.Duration(len(want)) * time.Second / clientRate)
	}
	if err := cmp.Or(f.Sync(ctx), f.Close(ctx)); err != nil {
		t.Fatal(err)
	}
	x.share = float64(size) / time.Since(began).Seconds() / rate
	x.idleTrips = (1 - x.share) * time.Since(began).Seconds() / shape.RTT.Seconds()
	busy := stopSamples()
	x.peak = float64(slices.Max(append(busy, 0))) / 100
	x.slowestLookup = stopLookups()
	x.conns = far.Traffic().Dials - 2
	t.Logf("%d MiB %s over %v: %.3f of the link, at best %.2f, %.1f idle round trips, %d connections; the slowest lookup took %v",
		size>>20, what, shape, x.share, x.peak, x.idleTrips, x.conns, x.slowestLookup)
	t.Log("percent of the link in each eight round trips:", busy)
	return x
}

// timeLookups looks up missing names at the hub until stop is called, which returns the longest time that one took.
func timeLookups(t *testing.T, fs fabric.FS) (stop func() time.Duration) {
	var times []time.Duration
	var wg sync.WaitGroup
	ended := make(chan struct{})
	wg.Go(func() {
		for {
			began := time.Now()
			if _, err := fs.Lookup(t.Context(), fabric.RootIno, fmt.Sprint("missing", len(times))); fabric.CodeOf(err) != fabric.NotExist {
				t.Error(err)
			}
			times = append(times, time.Since(began))
			select {
			case <-ended:
				return
			case <-time.After(10 * time.Millisecond):
			}
		}
	})
	return func() time.Duration {
		close(ended)
		wg.Wait()
		return slices.Max(times)
	}
}

// An NFS client looks the name up, creates the file, writes it and commits it. Each step waits for the hub if it must.
func TestRoundTripsOfAnNFSCreate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, ctx := local.NewHub(t), t.Context()
		fs := h.Shaped("far", spoke.Config{}, local.ParseShape(t, rtt.String()), 64<<20).Portal("main").As(fabric.Cred{Commit: fabric.CommitReply})
		<-time.After(10 * time.Second) // a renewal has measured the link
		dir, _, err := fs.Make(ctx, fabric.RootIno, "dir", fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o755})
		if err != nil {
			t.Fatal(err)
		}
		create := func(name string, content []byte) int {
			began := time.Now()
			if _, err := fs.Lookup(ctx, dir.Ino, name); fabric.CodeOf(err) != fabric.NotExist {
				t.Fatal(err)
			}
			if err := fs.Sync(ctx, makeFileIn(t, fs, dir.Ino, name, content)); err != nil {
				t.Fatal(err)
			}
			return int(time.Since(began) / rtt)
		}
		content, noise := make([]byte, 100_000), rand.NewChaCha8([32]byte{})
		fill := func(want ...int) {
			var took []int
			for i := range want {
				noise.Read(content)
				took = append(took, create(fmt.Sprint(i), content))
			}
			if !slices.Equal(took, want) {
				t.Errorf("round trips per file: %v, want %v", took, want)
			}
		}
		fill(4, 3, 3, 3, 3)
		other := h.Default("near").Portal("main").As(fabric.Root())
		dir, _, err = other.Make(ctx, fabric.RootIno, "other", fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o755})
		if err != nil {
			t.Fatal(err)
		}
		fill(4, 4, 3, 3, 3) // another node's directory must be listed first
		before := bucketBytes(t, h)
		if create("copy", content); bucketBytes(t, h) != before {
			t.Error("a copy of a cached file was uploaded again")
		}
	})
}

// makeFileIn creates and writes a file, and leaves it open as the NFS server does.
func makeFileIn(t *testing.T, fs fabric.FS, dir fabric.Ino, name string, content []byte) fabric.Ino {
	a, _, err := fs.Make(t.Context(), dir, name, fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644})
	if err == nil {
		_, _, err = must[fabric.File](t)(fs.Open(t.Context(), a.Ino, fabric.OpenWrite)).WriteAt(t.Context(), content, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	return a.Ino
}

func TestASyncDoesNotWaitForALargeUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, noise := local.NewHub(t), rand.NewChaCha8([32]byte{})
		fs := h.Shaped("far", spoke.Config{UploadBatch: 2 << 20}, local.ParseShape(t, "20ms,16mbit"), 64<<20).Portal("main").As(fabric.Root())
		large, small := make([]byte, 24<<20), make([]byte, 3<<19) // 12.6 and 0.8 s of the link
		noise.Read(large)
		noise.Read(small)
		makeFileIn(t, fs, fabric.RootIno, "large", large)
		<-time.After(2 * time.Second)
		began := time.Now()
		if err := fs.Sync(t.Context(), makeFileIn(t, fs, fabric.RootIno, "small", small)); err != nil || time.Since(began) > 4*time.Second {
			t.Errorf("the sync took %v: %v", time.Since(began), err)
		}
	})
}

func TestManySyncsOfSmallFilesShareTheirPuts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const files, latency = 256, 100 * time.Millisecond
		h, noise := local.NewHub(t), rand.NewChaCha8([32]byte{})
		h.Bucket.Latency = latency
		fs := h.Shaped("near", spoke.Config{}, local.ParseShape(t, "1ms,10gbit"), 64<<20).Portal("main").As(fabric.Root())
		contents := map[fabric.Ino]string{}
		for i := range files {
			content := make([]byte, 20_000)
			noise.Read(content)
			contents[makeFileIn(t, fs, fabric.RootIno, fmt.Sprint(i), content)] = string(content)
		}
		began := time.Now()
		var syncs sync.WaitGroup
		for ino := range contents {
			syncs.Go(func() {
				if err := fs.Sync(t.Context(), ino); err != nil {
					t.Error(err)
				}
			})
		}
		syncs.Wait()
		if trips := time.Since(began) / latency; trips > 6 {
			t.Errorf("%d files took as long as %d requests to the bucket", files, trips)
		}
		other := h.Volatile("other", spoke.Config{}).Portal("main").As(fabric.Root())
		for ino, want := range contents {
			got := make([]byte, len(want))
			f := must[fabric.File](t)(other.Open(t.Context(), ino, fabric.OpenRead))
			if _, err := f.ReadAt(t.Context(), got, 0); err != nil || string(got) != want {
				t.Fatalf("file %#x differs at another site: %v", ino, err)
			}
			f.Close(t.Context())
		}
	})
}
