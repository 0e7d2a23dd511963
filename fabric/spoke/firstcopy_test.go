package spoke_test

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/internal/testenv"
)

// treeFile is an incompressible file whose content follows from its seed.
type treeFile struct {
	path string
	size int64
	seed uint64
}

func (f treeFile) content() *rand.ChaCha8 {
	var key [32]byte
	binary.LittleEndian.PutUint64(key[:], f.seed)
	return rand.NewChaCha8(key)
}

// firstCopyTree has the layout of the benchmark first-copy: at scale 1, 5,000 files of 110 kB on average in folders of
// 200, and then 512 MiB in shards.
func firstCopyTree(scale float64) (files []treeFile) {
	r := rand.New(rand.NewPCG(1, 1))
	for i := range int(5000 * scale) {
		size := math.Exp(math.Log(110_000) - 0.32 + 0.8*r.NormFloat64())
		files = append(files, treeFile{fmt.Sprintf("copy/v1/train/c%03d/img%05d", i/200, i), int64(size), r.Uint64()})
	}
	shards := max(1, int(2*scale))
	for i := range shards {
		files = append(files, treeFile{fmt.Sprintf("copy/v1/shards/s%02d.tar", i), int64(min(1024*scale, 256)) << 20, r.Uint64()})
	}
	return files
}

// TestFirstCopyKeepsALinkBusy is the benchmark first-copy in simulated time: a client lists a tree, and 16 readers
// read its files in order. SPOKEFS_SCALE=1 gives the tree the benchmark's size.
func TestFirstCopyKeepsALinkBusy(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("moves a hundred megabytes")
	}
	files := firstCopyTree(must[float64](t)(strconv.ParseFloat(cmp.Or(os.Getenv("SPOKEFS_SCALE"), "0.08"), 64)))
	synctest.Test(t, func(t *testing.T) {
		h := local.NewHub(t)
		size := writeTree(t, h.Default("near").Portal("main").As(fabric.Root()), files)
		for i, link := range strings.Fields(cmp.Or(os.Getenv("SPOKEFS_LINK"), "150ms,200mbit")) {
			shape := local.ParseShape(t, link)
			far := h.Shaped(fmt.Sprint("far", i), spoke.Config{}, shape, 2*size+1<<30)
			fs, rate := far.Portal("main").As(fabric.Root()), float64(shape.BitsPerSecond)/8
			<-time.After(time.Second) // the connections are open
			before, began := far.Traffic(), time.Now()
			stop := sampleBusy(far, rate, 2*shape.RTT)
			listTree(t, fs, resolve(t, fs, "copy/v1"))
			listed := time.Since(began)
			readTree(t, fs, files)
			took, after := time.Since(began), far.Traffic()
			busy := float64(after.Received-before.Received) / rate / took.Seconds()
			idle := (1 - busy) * float64(took) / float64(shape.RTT)
			moved := float64(after.Received-before.Received+after.Sent-before.Sent) / float64(size)
			t.Logf("%v: busy %.3f of %.1f s; idle for %.1f round trips, of which the listing took %.1f; %.3f of the bytes\npercent busy, per two round trips: %v",
				shape, busy, took.Seconds(), idle, float64(listed)/float64(shape.RTT), moved, stop())
			if moved > 1.03 || busy < 0.95 && idle > 18 {
				t.Error("want at most 1.03 of the bytes, and the link busy for 0.95 of the time or all but 18 round trips")
			}
		}
	})
}

// sampleBusy records the share of its rate that a spoke moves in each period, in percent, until stop is called.
func sampleBusy(s *local.Spoke, rate float64, period time.Duration) (stop func() []int) {
	ended, result := make(chan struct{}), make(chan []int)
	moved := func() int64 { return max(s.Traffic().Received, s.Traffic().Sent) }
	go func() {
		var shares []int
		for last := moved(); ; {
			select {
			case <-ended:
				result <- shares
				return
			case <-time.After(period):
			}
			now := moved()
			shares, last = append(shares, int(math.Round(100*float64(now-last)/rate/period.Seconds()))), now
		}
	}()
	return func() []int {
		close(ended)
		return <-result
	}
}

// writeTree creates the files and their directories, and returns their total size.
func writeTree(t *testing.T, fs fabric.FS, files []treeFile) (size int64) {
	ctx, buf := t.Context(), make([]byte, 1<<20)
	dirs := map[string]fabric.Ino{".": fabric.RootIno}
	var create func(name string, kind fabric.Type) fabric.Ino
	create = func(name string, kind fabric.Type) fabric.Ino {
		dir := path.Dir(name)
		if dirs[dir] == 0 {
			dirs[dir] = create(dir, fabric.TypeDir)
		}
		a, _, err := fs.Make(ctx, dirs[dir], path.Base(name), fabric.NodeSpec{Type: kind, Mode: 0o755})
		if err != nil {
			t.Fatal(err)
		}
		return a.Ino
	}
	for _, file := range files {
		f, content := must[fabric.File](t)(fs.Open(ctx, create(file.path, fabric.TypeFile), fabric.OpenWrite)), file.content()
		for off := int64(0); off < file.size; off += int64(len(buf)) {
			p := buf[:min(int64(len(buf)), file.size-off)]
			content.Read(p)
			if _, _, err := f.WriteAt(ctx, p, off); err != nil {
				t.Fatal(err)
			}
		}
		if err := cmp.Or(f.Sync(ctx), f.Close(ctx)); err != nil {
			t.Fatal(err)
		}
		size += file.size
	}
	<-time.After(10 * time.Second) // the writer gives up its directories
	return size
}

// resolve looks up a path one name at a time, as the kernel does.
func resolve(t *testing.T, fs fabric.FS, name string) fabric.Ino {
	a := fabric.Attr{Ino: fabric.RootIno}
	for part := range strings.SplitSeq(name, "/") {
		var err error
		if a, err = fs.Lookup(t.Context(), a.Ino, part); err != nil {
			t.Error(name, err)
		}
	}
	return a.Ino
}

// listTree lists a directory, and then each of its subdirectories.
func listTree(t *testing.T, fs fabric.FS, dir fabric.Ino) {
	var subdirs []fabric.Ino
	for e, err := range fs.ReadDir(t.Context(), dir, fabric.Pos{}) {
		if err != nil {
			t.Fatal(err)
		}
		if e.Attr.Type == fabric.TypeDir {
			subdirs = append(subdirs, e.Attr.Ino)
		}
	}
	for _, sub := range subdirs {
		listTree(t, fs, sub)
	}
}

// readTree reads the files in order with 16 readers, and checks their bytes.
func readTree(t *testing.T, fs fabric.FS, files []treeFile) {
	var next atomic.Int64
	var readers sync.WaitGroup
	for range 16 {
		readers.Go(func() {
			got, want := make([]byte, 1<<20), make([]byte, 1<<20)
			for i := next.Add(1) - 1; i < int64(len(files)); i = next.Add(1) - 1 {
				if err := readTreeFile(t, fs, files[i], got, want); err != nil {
					t.Error(files[i].path, err)
				}
			}
		})
	}
	readers.Wait()
}

func readTreeFile(t *testing.T, fs fabric.FS, file treeFile, got, want []byte) error {
	f, err := fs.Open(t.Context(), resolve(t, fs, file.path), fabric.OpenRead)
	if err != nil {
		return err
	}
	defer f.Close(t.Context())
	content := file.content()
	for off := int64(0); off < file.size; off += int64(len(got)) {
		p := want[:min(int64(len(want)), file.size-off)]
		content.Read(p)
		if n, err := f.ReadAt(t.Context(), got, off); err != nil || !bytes.Equal(got[:n], p) {
			return fmt.Errorf("at %d: %d bytes, %v", off, n, err)
		}
		time.Sleep(time.Duration(len(p)) * time.Second / clientRate)
	}
	return nil
}
