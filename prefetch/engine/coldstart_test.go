package engine_test

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/storage"
)

// These tests run a hub and a new spoke with their real protocol, over a simulated link and in virtual time. Their programs
// make the calls that a kernel makes for the real ones.

// site is the file system of one spoke.
type site struct {
	t *testing.T
	*local.Spoke
	fs    fabric.FS
	bytes *rand.ChaCha8
}

func newSite(t *testing.T, s *local.Spoke, policy fabric.Policy) *site {
	s.Site.Set("main", s.Spoke, "/", policy)
	return &site{t, s, s.Portal("main").As(fabric.Root()), rand.NewChaCha8([32]byte{})}
}

func farSite(t *testing.T, h *local.Hub, name, link string, policy fabric.Policy) *site {
	return newSite(t, h.Shaped(name, spoke.Config{}, local.ParseShape(t, link), 2<<30), policy)
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// put writes a file that begins with head, and is filled up with bytes that do not compress.
func (s *site) put(name string, head []byte, size int) {
	ino := s.fs.Root()
	for part := range strings.SplitSeq(name, "/") {
		a, err := s.fs.Lookup(s.t.Context(), ino, part)
		if fabric.CodeOf(err) == fabric.NotExist {
			spec := fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o755}
			if part == path.Base(name) {
				spec.Type = fabric.TypeFile
			}
			a, _, err = s.fs.Make(s.t.Context(), ino, part, spec)
		}
		s.must(err)
		ino = a.Ino
	}
	content := make([]byte, size)
	s.bytes.Read(content[copy(content, head):])
	f, err := s.fs.Open(s.t.Context(), ino, fabric.OpenWrite)
	s.must(err)
	for len(content) > 0 {
		n := min(len(content), 1<<20)
		_, _, err = f.Append(s.t.Context(), content[:n])
		s.must(err)
		content = content[n:]
	}
	s.must(f.Close(s.t.Context()))
}

// publish waits until the hub has everything, and the writer has given up its rights.
func (s *site) publish() {
	s.must(s.FlushAll(s.t.Context()))
	time.Sleep(time.Minute)
}

func (s *site) open(name string) fabric.File {
	a := fabric.Attr{Ino: s.fs.Root()}
	for part := range strings.SplitSeq(name, "/") {
		var err error
		a, err = s.fs.Lookup(s.t.Context(), a.Ino, part)
		s.must(err)
	}
	f, err := s.fs.Open(s.t.Context(), a.Ino, fabric.OpenRead)
	s.must(err)
	return f
}

func (s *site) read(f fabric.File, off, length int) {
	if _, err := f.ReadAt(s.t.Context(), make([]byte, length), int64(off)); err != nil {
		s.t.Error(err)
	}
}

// model returns what the report shows for a model.
func (s *site) model(name string) (total prefetch.ModelReport) {
	report, err := s.PrefetchReport(s.t.Context())
	s.must(err)
	for _, job := range report.Jobs {
		for _, m := range job.Models {
			if m.Name == name {
				total.Add(m)
			}
		}
	}
	return total
}

func timed(f func()) time.Duration {
	began := time.Now()
	f()
	return time.Since(began)
}

// An environment has packages of modules, as many sources and headers, and libraries. It is a fifth of one with PyTorch.
const (
	packages, subpackages, modules = 8, 16, 16
	moduleSize, libraries          = 18_000, 4
	librarySize                    = 24 << 20
	environmentSize                = packages*subpackages*modules*3*moduleSize + libraries*librarySize
	// importTime is what an import computes. It does not shrink with the environment, nor do the first round trips.
	importTime = 4 * time.Second
)

func moduleName(n int, suffix string) string {
	return fmt.Sprintf("env/lib/site-packages/p%d/s%d/m%d.%s", n/modules/subpackages, n/modules%subpackages, n%modules, suffix)
}

func libraryName(n int) string { return fmt.Sprintf("env/lib/lib%d.so", n) }

// A job has some modules of its own, all in one directory.
const ownModules = 20

func ownModuleName(n int) string { return fmt.Sprintf("project/m%02d.py", n) }

func (s *site) importOwnModules() {
	for n := range ownModules {
		f := s.open(ownModuleName(n))
		s.read(f, 0, 100)
		s.must(f.Close(s.t.Context()))
	}
}

// runImport loads a fifth of the modules in runs of a few, and touches pages of the libraries in between.
func (s *site) runImport() {
	const runs, perRun, faults, window = 128, 3, 3, 128 << 10
	r := rand.New(rand.NewPCG(1, 1))
	var mapped []fabric.File
	for n := range libraries {
		mapped = append(mapped, s.open(libraryName(n)))
		s.read(mapped[n], 0, window)
	}
	for range runs {
		dir := r.IntN(packages * subpackages)
		for _, n := range r.Perm(modules)[:perRun] {
			f := s.open(moduleName(dir*modules+n, "pyc"))
			s.read(f, 0, moduleSize)
			s.must(f.Close(s.t.Context()))
		}
		for range faults {
			s.read(mapped[r.IntN(libraries)], r.IntN(librarySize/window)*window, window)
		}
		time.Sleep(importTime / runs)
	}
	for _, f := range mapped {
		s.must(f.Close(s.t.Context()))
	}
}

// skipIfShort is for a test whose target holds only at its full size. Under the race detector, it would take too long.
func skipIfShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("moves gigabytes, and has no smaller size: make test-long")
	}
}

// No warm-up is faster than the link and its round trips for the directory, the names, the manifests and the chunks. So that
// time stands for `spokefs warm`.
func TestAFirstImportTakesLittleLongerThanAWarmUpAndASecondImport(t *testing.T) {
	testenv.Long(t)
	skipIfShort(t)
	synctest.Test(t, func(t *testing.T) {
		h := local.NewHub(t)
		h.NoStartLists.Store(true) // each site stands for the first at which the program runs
		writer := newSite(t, h.Default("writer"), fabric.Policy{})
		for n := range packages * subpackages * modules {
			for _, suffix := range []string{"pyc", "py", "h"} {
				writer.put(moduleName(n, suffix), nil, moduleSize)
			}
		}
		for n := range libraries {
			writer.put(libraryName(n), nil, librarySize)
		}
		for n := range ownModules {
			writer.put(ownModuleName(n), nil, 100)
		}
		writer.publish()
		h.Snapshot(t.Context(), "v1", fabric.RootIno)
		policies := map[string]fabric.Policy{"live": {}}
		for s := range namespace.Snapshots(h.State()) {
			policies["snapshot"] = fabric.Policy{SnapshotRoot: fabric.RootIno.In(s.Number), SnapshotTaken: s.Taken}
		}
		for _, mbits := range []int{256, 1000} {
			for _, kind := range []string{"snapshot", "live", "after-own-modules"} {
				s := farSite(t, h, fmt.Sprint(kind, mbits), fmt.Sprintf("60ms,%dmbit", mbits), policies[kind])
				warm := 4*60*time.Millisecond + environmentSize*8*time.Microsecond/time.Duration(mbits) + importTime
				if kind == "after-own-modules" {
					s.importOwnModules()
				}
				took := timed(s.runImport)
				t.Logf("%s at %d Mbit/s: %v, which is %.2f times %v; %d MB", kind, mbits, took, took.Seconds()/warm.Seconds(), warm, s.Traffic().Received/1e6)
				if took > warm*3/2 || s.model("rest").Fetched == 0 || s.Traffic().Received > environmentSize*3/4 {
					t.Errorf("want at most 1.5 times, by the model rest, and without the sources and headers")
				}
			}
		}
	})
}

// A model has shards of equal tensors. Hugging Face's cache names them by their hashes. The first round trips take
// 0.65 to 1.1 s, depending on the order in which goroutines run.
const shards, tensors, tensorSize, shardHeader = 4, 20, 10 << 20, 4096

func shardName(n int) string { return fmt.Sprintf("hub/blobs/%064x", n) }

func safetensorsHeader(s *site) []byte {
	index := map[string]any{}
	for i := range tensors {
		index[fmt.Sprintf("layers.%d.weight", i)] = map[string]any{"data_offsets": []int{i * tensorSize, (i + 1) * tensorSize}}
	}
	text, err := json.Marshal(index)
	s.must(err)
	return fmt.Appendf(binary.LittleEndian.AppendUint64(nil, shardHeader-8), "%-*s", shardHeader-8, text)
}

// loadModel does what from_pretrained does: it reads all headers, touches the start of every tensor, and then reads them.
func (s *site) loadModel() {
	const window, copyTime = 256 << 10, 500 * time.Microsecond // a warm load has 2 GB/s
	var files []fabric.File
	for n := range shards {
		files = append(files, s.open(shardName(n)))
		s.read(files[n], 0, window/2)
	}
	for _, f := range files {
		for i := 1; i < tensors; i++ {
			s.read(f, shardHeader+i*tensorSize-window/2, window)
		}
	}
	for _, f := range files {
		var faults errgroup.Group
		faults.SetLimit(4) // the kernel reads ahead
		for off := 0; off < tensors*tensorSize; off += window {
			faults.Go(func() error {
				s.read(f, off, window)
				time.Sleep(copyTime)
				return nil
			})
		}
		s.must(faults.Wait())
		s.must(f.Close(s.t.Context()))
	}
}

func TestAModelLoadsInLittleMoreThanTheLinksTime(t *testing.T) {
	testenv.Long(t)
	skipIfShort(t)
	synctest.Test(t, func(t *testing.T) {
		h := local.NewHub(t)
		writer := newSite(t, h.Default("writer"), fabric.Policy{})
		for n := range shards {
			writer.put(shardName(n), safetensorsHeader(writer), shardHeader+tensors*tensorSize)
		}
		writer.publish()
		for _, c := range []struct{ mbits, processes int }{{256, 1}, {256, 4}, {1000, 1}, {1000, 4}} {
			s := farSite(t, h, fmt.Sprintf("far%d-%d", c.mbits, c.processes), fmt.Sprintf("60ms,%dmbit", c.mbits), fabric.Policy{})
			took := timed(func() {
				var all sync.WaitGroup
				for range c.processes {
					all.Go(s.loadModel)
				}
				all.Wait()
			})
			link := shards * tensors * tensorSize * 8 * time.Microsecond / time.Duration(c.mbits)
			warm := timed(s.loadModel)
			t.Logf("%d processes at %d Mbit/s: %v; the link needs %v, and a warm load %v", c.processes, c.mbits, took, link, warm)
			if took > link*115/100+warm {
				t.Error("want at most 1.15 times the link's time, plus a warm load")
			}
		}
	})
}

// A shard of a distributed checkpoint is a row of zip files with one tensor each. The index at its end shows only the last.
func TestADistributedCheckpointIsFetchedWhole(t *testing.T) {
	testenv.Long(t)
	const count, size, window = 50, 2 << 20, 256 << 10
	synctest.Test(t, func(t *testing.T) {
		h := local.NewHub(t)
		writer := newSite(t, h.Default("writer"), fabric.Policy{})
		writer.put("step/__0_0.distcp", []byte("PK\x03\x04"), count*size)
		writer.publish()
		for _, mbits := range []int{256, 1000} {
			s := farSite(t, h, fmt.Sprint("far", mbits), fmt.Sprintf("60ms,%dmbit", mbits), fabric.Policy{})
			took := timed(func() {
				f := s.open("step/__0_0.distcp")
				s.read(f, 0, 16<<10)
				for _, tensor := range rand.New(rand.NewPCG(1, 1)).Perm(count) {
					s.read(f, tensor*size, 4<<10)
					s.read(f, (tensor+1)*size-4<<10, 4<<10)
					for off := 0; off < size; off += window {
						s.read(f, tensor*size+off, window)
					}
				}
				s.must(f.Close(t.Context()))
			})
			link := count * size * 8 * time.Microsecond / time.Duration(mbits)
			t.Logf("%d Mbit/s: %v, and the link needs %v", mbits, took, link)
			if most := link + 2*time.Second; took > most {
				t.Errorf("want at most %v", most)
			}
		}
	})
}

// Each library is worth a bet, and two of them would fill the cache.
func TestBetsLeaveWarmedDataAlone(t *testing.T) {
	testenv.Long(t)
	const cacheSize, warmedSize, tools, toolSize = 128 << 20, 70 << 20, 5, 20 << 20
	synctest.Test(t, func(t *testing.T) {
		h := local.NewHub(t)
		writer := newSite(t, h.Default("writer"), fabric.Policy{})
		writer.put("images.tar", nil, warmedSize)
		for n := range tools {
			writer.put(fmt.Sprintf("tool%d/libtool.so", n), nil, toolSize)
		}
		writer.publish()
		s := newSite(t, h.Shaped("far", spoke.Config{}, local.ParseShape(t, "60ms,256mbit"), cacheSize), fabric.Policy{})
		warmed, _, err := s.FileRuns(t.Context(), []fabric.Ino{s.inoOf("images.tar")})
		s.must(err)
		s.must(s.Cache().Fill(t.Context(), storage.Prefetch, warmed[0]))
		pages := rand.New(rand.NewPCG(1, 1))
		for n := range tools {
			f := s.open(fmt.Sprintf("tool%d/libtool.so", n))
			for range 12 {
				s.read(f, pages.IntN(toolSize/4096)*4096, 4096)
				time.Sleep(250 * time.Millisecond)
			}
			s.must(f.Close(t.Context()))
		}
		time.Sleep(3 * time.Second)
		evicted := len(slices.DeleteFunc(warmed[0], s.Cache().Has))
		if betted := s.model("rest").Fetched; evicted > 0 || betted < toolSize/2 {
			t.Errorf("bets have fetched %d bytes and evicted %d warmed chunks, want some bytes and no chunks", betted, evicted)
		}
	})
}

// Each reader takes a little of a large file. It moves the chunks that its reads fall into. One that begins at the
// file's start also gets the first read-ahead of a stream, and the head of its format.
func TestReadersOfALittleMoveLittle(t *testing.T) {
	testenv.Long(t)
	const size, restOfChunks, firstGuesses = 48 << 20, 96 << 10, 3 << 20
	random := rand.New(rand.NewPCG(1, 1))
	readers := map[string]struct {
		reads, length int
		guessed       int
		offset        func(i int) int
	}{
		"results.db": {60, 4 << 10, 0, func(int) int { return random.IntN(size>>12) << 12 }},
		"backup.tar": {27, 16 << 10, firstGuesses, func(i int) int { return i * (size / 27) &^ 511 }},
		"train.bin":  {48, 128 << 10, 0, func(int) int { return random.IntN(size>>17) << 17 }},
	}
	synctest.Test(t, func(t *testing.T) {
		h := local.NewHub(t)
		h.NoStartLists.Store(true)
		writer := newSite(t, h.Default("writer"), fabric.Policy{})
		names := slices.Sorted(maps.Keys(readers))
		for _, name := range names {
			writer.put(name, nil, size)
		}
		writer.publish()
		for _, name := range names {
			r := readers[name]
			s := farSite(t, h, "far-"+name[:5], "60ms,1000mbit", fabric.Policy{})
			f := s.open(name)
			for i := range r.reads {
				s.read(f, r.offset(i), r.length)
			}
			time.Sleep(3 * time.Second)
			s.must(f.Close(t.Context()))
			moved, most := int(s.Traffic().Received), r.reads*(r.length+restOfChunks)+r.guessed
			if t.Logf("%s: %d kB", name, moved/1000); moved > most {
				t.Errorf("%s: want at most %d kB", name, most/1000)
			}
		}
	})
}
