package spoke_test

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
)

// clientRate is how fast the client writes and reads, in bytes per second. Computing takes no simulated time.
const clientRate = 1e9

// TestOneFileFillsALongLink runs the real protocol in simulated time, so the result does not depend on the machine.
// `make link` runs it with a faster link and a larger file.
func TestOneFileFillsALongLink(t *testing.T) {
	if testing.Short() {
		t.Skip("moves hundreds of megabytes")
	}
	shape := local.ParseShape(t, cmp.Or(os.Getenv("SPOKEFS_LINK"), "150ms,100mbit"))
	size := must[int64](t)(strconv.ParseInt(cmp.Or(os.Getenv("SPOKEFS_MIB"), "256"), 10, 64)) << 20
	synctest.Test(t, func(t *testing.T) {
		h := local.NewHub(t)
		h.Bucket.Latency = 50 * time.Millisecond
		buf, want := make([]byte, 1<<20), make([]byte, 1<<20)
		// measure opens the file at a new spoke, and calls step for each MiB.
		measure := func(name string, open func(fabric.FS) fabric.File, step func(fabric.File, int64)) {
			fs := h.Shaped(name, spoke.Config{}, shape, 2*size+1<<30).Portal("main").As(fabric.Root())
			f, noise := open(fs), rand.NewChaCha8([32]byte{})
			stop := timeLookups(t, fs)
			began := time.Now()
			for off := int64(0); off < size; off += int64(len(want)) {
				noise.Read(want)
				step(f, off)
				time.Sleep(time.Duration(len(want)) * time.Second / clientRate)
			}
			if err := cmp.Or(f.Sync(t.Context()), f.Close(t.Context())); err != nil {
				t.Fatal(err)
			}
			share, slowest := float64(size)*8/time.Since(began).Seconds()/float64(shape.BitsPerSecond), stop()
			t.Logf("%s over %v: %.3f of the link; the slowest lookup meanwhile took %v", name, shape, share, slowest)
			if share < 0.9 || slowest > shape.RTT+20*time.Millisecond {
				t.Error("want 0.9 of the link, and lookups within a round trip and 20 ms")
			}
		}
		var file fabric.Attr
		measure("written", func(fs fabric.FS) fabric.File {
			file.Ino = makeFile(t, fs, "large", "")
			return must[fabric.File](t)(fs.Open(t.Context(), file.Ino, fabric.OpenWrite))
		}, func(f fabric.File, off int64) {
			if _, _, err := f.WriteAt(t.Context(), want, off); err != nil {
				t.Fatal(err)
			}
		})
		measure("read", func(fs fabric.FS) fabric.File {
			file = must[fabric.Attr](t)(fs.Lookup(t.Context(), fabric.RootIno, "large"))
			return must[fabric.File](t)(fs.Open(t.Context(), file.Ino, fabric.OpenRead))
		}, func(f fabric.File, off int64) {
			if n, err := f.ReadAt(t.Context(), buf, off); err != nil || !bytes.Equal(buf[:n], want) {
				t.Fatalf("at %d: %d bytes, %v", off, n, err)
			}
		})
	})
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
		var took []int
		for i := range 5 {
			noise.Read(content)
			took = append(took, create(fmt.Sprint(i), content))
		}
		if want := []int{4, 4, 3, 3, 3}; !slices.Equal(took, want) {
			t.Errorf("round trips per file: %v, want %v", took, want)
		}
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
