package spoke_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/internal/testenv"
)

// coldRead is one read of a file that is opened for it.
type coldRead struct {
	name string
	off  int64
	size int
}

// TestCostsOnACloudsBucket checks what deep read-ahead must not make worse (`make cloud`). Each bound is a fifth above what
// release 0.5.0 took in this test.
func TestCostsOnACloudsBucket(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("it moves a gigabyte, which -short leaves out; run 'make cloud'")
	}
	const smallFiles, smallSize, largeFiles, largeSize, piece = 2000, 110_000, 8, 64 << 20, 128 << 10
	var small, starts, pieces []coldRead
	for i := range smallFiles {
		small = append(small, coldRead{fmt.Sprint("small", i), 0, smallSize})
	}
	for i := range largeFiles {
		starts = append(starts, coldRead{fmt.Sprint("large", i), 0, piece})
		for off := int64(0); off < largeSize; off += piece {
			pieces = append(pieces, coldRead{starts[i].name, off, piece})
		}
	}
	t.Run("first-byte", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			_, s := coldSpoke(t, starts, largeSize)
			var times []time.Duration
			for _, r := range starts {
				began := time.Now()
				r.do(t, s)
				times = append(times, time.Since(began))
				time.Sleep(time.Second)
			}
			slices.Sort(times)
			median := times[len(times)/2]
			t.Logf("the first 128 KiB of a cold file take %v", median)
			if most := 113 * time.Millisecond; median > most {
				t.Errorf("want at most %v", most)
			}
		})
	})
	for _, c := range []struct {
		name        string
		files       []coldRead
		size        int
		reads       []coldRead
		bytes, gets float64 // the most from the bucket, for each byte and each GB that is read
	}{
		{"shuffled-files", small, smallSize, small, 2.46, 21_800},
		{"shuffled-pieces", starts, largeSize, pieces, 5.32, 3510},
	} {
		t.Run(c.name, func(t *testing.T) {
			// The order in which the workers' reads meet changes the GETs of one run by up to a tenth.
			const runs = 4
			var read, fromBucket, overLink, requests float64
			for range runs {
				synctest.Test(t, func(t *testing.T) {
					h, s := coldSpoke(t, c.files, c.size)
					read += readShuffledQuarter(t, s, c.reads)
					time.Sleep(10 * time.Second)
					gets, _ := h.Bucket.TakeRequests()
					fromBucket += float64(gets.Bytes)
					overLink += float64(s.Traffic().Received)
					requests += float64(gets.Count)
				})
			}
			bytes, perGB := fromBucket/read, requests/read*1e9
			t.Logf("%s: %.2f of the bytes from the bucket and %.2f over the link, in %.0f GETs per GB", c.name, bytes, overLink/read, perGB)
			if bytes > c.bytes || perGB > c.gets {
				t.Errorf("want at most %.2f of the bytes, and %.0f GETs", c.bytes, c.gets)
			}
		})
	}
}

// coldSpoke writes files of one size, and returns a spoke that has read none. The hub has none in its memory either.
func coldSpoke(t *testing.T, files []coldRead, size int) (*local.Hub, *local.Spoke) {
	h := local.NewCloudHub(t, recipeMemory)
	h.Bucket.Cloud = local.Cloud{}
	fs, noise := h.Beside("writer", spoke.Config{}).Portal("main").As(fabric.Root()), rand.NewChaCha8([32]byte{})
	write := func(name string, size int) fabric.Ino {
		content := make([]byte, size)
		noise.Read(content)
		return makeFileIn(t, fs, fabric.RootIno, name, content)
	}
	var written []fabric.Ino
	for _, f := range files {
		written = append(written, write(f.name, size))
	}
	time.Sleep(time.Minute)
	for _, ino := range append(written, write("displaces the others", 96<<20)) {
		if err := fs.Sync(t.Context(), ino); err != nil {
			t.Fatal(err)
		}
	}
	h.Bucket.Cloud = local.S3
	s := h.Shaped("reader", recipeSpoke, local.ParseShape(t, nearLink), 100<<30)
	time.Sleep(10 * time.Second)
	h.Bucket.TakeRequests()
	return h, s
}

// readShuffledQuarter makes a random quarter of the reads with eight workers, and returns their bytes.
func readShuffledQuarter(t *testing.T, s *local.Spoke, reads []coldRead) (bytes float64) {
	order := rand.New(rand.NewPCG(1, 2)).Perm(len(reads))[:len(reads)/4]
	var workers sync.WaitGroup
	for some := range slices.Chunk(order, len(order)/8) {
		workers.Go(func() {
			for _, i := range some {
				reads[i].do(t, s)
			}
		})
	}
	workers.Wait()
	return float64(len(order) * reads[0].size)
}

func (r coldRead) do(t *testing.T, s *local.Spoke) {
	ctx, fs := t.Context(), s.Portal("main").As(fabric.Root())
	f, err := fs.Open(ctx, resolve(t, fs, r.name), fabric.OpenRead)
	if err == nil {
		_, err = f.ReadAt(ctx, make([]byte, r.size), r.off)
		err = cmp.Or(err, f.Close(ctx))
	}
	if err != nil {
		t.Error(err)
	}
}
