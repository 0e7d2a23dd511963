package scale

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"io/fs"
	"iter"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"runtime/metrics"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/maintenance"
	"github.com/spokefs/spokefs/fabric/hub/state"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/manifest"
	"github.com/spokefs/spokefs/storage/mem"
	"github.com/spokefs/spokefs/storage/pack"
	"github.com/spokefs/spokefs/storage/transfer"
)

// A petabyte in 100 million files has 160 chunks of 64 KiB per file. Each file is a pack.
const (
	chunksPerFile = 160
	chunkSize     = 64 << 10
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func setting(name string, otherwise int) int {
	n, _ := strconv.Atoi(os.Getenv(name))
	return cmp.Or(n, otherwise)
}

// hub is a namespace's real state on disk, whose manifests are generated whenever they are read.
type hub struct {
	*state.Machine
	hasher *chunk.Hasher
	fileOf map[namespace.Sum]int32 // by manifest node
	read   atomic.Int64            // manifest nodes
	onRead func()

	mu    sync.Mutex // guards index
	index uint64
}

func (h *hub) Propose(_ context.Context, cmd []byte) ([]byte, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.index++
	return h.Apply([]uint64{h.index}, [][]byte{cmd})[0], nil
}

func (h *hub) Barrier(context.Context) error                 { return nil }
func (h *hub) Leading() (fabric.Term, bool, <-chan struct{}) { return 1, true, nil }

func (h *hub) tree(file int32) (chunks []manifest.Extent, _ manifest.Tree) {
	var seed [32]byte
	binary.LittleEndian.PutUint32(seed[:], uint32(file))
	random := rand.NewChaCha8(seed)
	for i := range int64(chunksPerFile) {
		e := manifest.Extent{Off: i * chunkSize, Len: chunkSize, Ref: storage.Ref{Len: chunkSize}}
		random.Read(e.Ref.Sum[:])
		chunks = append(chunks, e)
	}
	tree, err := manifest.Build(h.hasher, chunksPerFile*chunkSize, chunks)
	if err != nil {
		panic(err)
	}
	return chunks, tree
}

func (h *hub) Fetch(_ context.Context, _ transfer.Request, refs []storage.Ref) iter.Seq2[storage.Blob, error] {
	return func(yield func(storage.Blob, error) bool) {
		for _, r := range refs {
			if h.read.Add(1); h.onRead != nil {
				h.onRead()
			}
			_, tree := h.tree(h.fileOf[namespace.SumOf(r)])
			for _, b := range tree.Nodes {
				if b.Ref == r && !yield(b, nil) {
					return
				}
			}
		}
	}
}

func (h *hub) FetchRange(context.Context, transfer.Request, storage.Ref, int64, int64) iter.Seq2[storage.Blob, error] {
	panic("maintenance reads no ranges")
}

func (h *hub) PutFor(context.Context, storage.Class, pack.Owner, []storage.Blob, ...*[]byte) error {
	panic("no pack is thin")
}

// load stores files, of which every tenth has no name and so is garbage.
func load(t *testing.T, dir disk.Dir, files int) *hub {
	m, err := state.Open(state.Config{Apply: func(v kv.View, index uint64, cmd []byte) []byte {
		c, err := namespace.DecodeCommand(cmd)
		must(t, err)
		res := namespace.Apply(v, index, c)
		return namespace.AppendResult(nil, &res)
	}}, dir)
	must(t, err)
	t.Cleanup(func() { must(t, m.Close()) })
	h := &hub{Machine: m, hasher: chunk.New([32]byte{1}), fileOf: map[namespace.Sum]int32{}}
	apply := func(from namespace.Origin, op namespace.Op) namespace.OpResult {
		p, _ := h.Propose(t.Context(), namespace.AppendCommand(nil, &namespace.Command{From: from, Wall: fabric.Time(time.Now().UnixNano()), Ops: []namespace.Op{op}}))
		res, err := namespace.DecodeResult(p)
		if err != nil || len(res.Ops) != 1 || res.Ops[0].Code != fabric.OK {
			t.Fatalf("%T: %+v, %v", op, res, err)
		}
		return res.Ops[0]
	}
	var own namespace.Origin
	apply(own, &namespace.Init{Info: namespace.Info{ID: 1, Name: "main", History: 1}, Mode: 0o777})
	writer := namespace.Origin{Session: fabric.SessionID{1}}
	writer.Epoch = apply(own, &namespace.OpenSession{ID: writer.Session, Node: "west/n1"}).Epoch
	for file := range int32(files) {
		chunks, tree := h.tree(file)
		end := &namespace.PackEnd{Key: fmt.Sprintf("main-0123456789abcdef/7f/01KD0000000000000000000000-%016x", file), Size: chunksPerFile * chunkSize}
		for _, c := range chunks {
			end.Entries = append(end.Entries, namespace.PackEntry{Ref: c.Ref, Kind: storage.Chunk, Form: storage.Raw, Off: uint32(c.Off), Len: chunkSize})
		}
		for _, b := range tree.Nodes {
			raw, err := h.hasher.Verify(b, nil)
			must(t, err)
			sum, err := manifest.Summarize(raw)
			must(t, err)
			h.fileOf[namespace.SumOf(b.Ref)] = file
			end.Entries = append(end.Entries, namespace.PackEntry{Ref: b.Ref, Kind: b.Kind, Form: b.Form, Len: uint32(len(b.Data)), Sum: uint64(sum.Sum), Children: sum.Children})
		}
		if file%10 != 0 {
			end.Entries[len(end.Entries)-1].For = writer.Session // pins the root
		}
		apply(own, &namespace.PackBegin{Key: end.Key})
		apply(own, end)
		if file%10 != 0 {
			writer.Seq++
			made := apply(writer, &namespace.Make{Dir: fabric.RootIno, Name: fmt.Sprintf("shard-%08d.tar", file), Spec: fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644}}).Attr
			writer.Seq++
			apply(writer, &namespace.Publish{Ino: made.Ino, Base: made.Iver, Content: namespace.Content{Size: tree.Size, Used: tree.Used, Root: tree.Root}})
		}
	}
	return h
}

func cpuTime() time.Duration {
	var u syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func liveHeap() int64 {
	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(s)
	return int64(s[0].Value.Uint64())
}

// measure logs the time of a task, and the most live heap that it adds.
func measure(t *testing.T, what string, task func() error) {
	runtime.GC()
	before, began, cpu, done := liveHeap(), time.Now(), cpuTime(), make(chan error)
	go func() { done <- task() }()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for peak := before; ; peak = max(peak, liveHeap()) {
		select {
		case <-tick.C:
		case err := <-done:
			must(t, err)
			t.Logf("%-34s %7.3f s, CPU %7.3f s, heap +%d MiB", what, time.Since(began).Seconds(), (cpuTime() - cpu).Seconds(), (peak-before)>>20)
			return
		}
	}
}

func diskUse(path string) (bytes int64) {
	filepath.WalkDir(path, func(_ string, d fs.DirEntry, err error) error {
		if err == nil && filepath.Ext(d.Name()) == ".sst" {
			if info, err := d.Info(); err == nil {
				bytes += info.Size()
			}
		}
		return nil // compactions remove files meanwhile
	})
	return bytes
}

// A collection with several markers is stopped halfway, goes on after its scratch space was reopened, lets repair run
// meanwhile, and condemns exactly the garbage. SPOKEFS_FILES sets the size.
func TestMaintenance(t *testing.T) {
	files, path := setting("SPOKEFS_FILES", 400), t.TempDir()
	dir, err := disk.OS(path)
	must(t, err)
	stateDir, err := dir.Dir("state")
	must(t, err)
	h := load(t, stateDir, files)
	t.Logf("%d files, %d chunks, %d manifest nodes", files, files*chunksPerFile, len(h.fileOf))
	var marks *state.Scratch
	start := func() *maintenance.Collector {
		marks, err = state.ReopenScratch(dir, "marks")
		must(t, err)
		boot := func() fabric.Instant { return fabric.Instant(time.Now().UnixNano()) }
		return maintenance.New(maintenance.Config{Markers: setting("SPOKEFS_MARKERS", 2), Orphan: 1}, maintenance.Deps{
			Log: h, State: h, Packs: h, Bucket: &mem.Bucket{}, Hasher: h.hasher, Marks: marks,
			Boot: boot, Renewed: boot, Wall: time.Now, Slog: slog.New(slog.DiscardHandler),
		})
	}

	c := start()
	measure(t, "first collection, with a restart", func() error {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		repair := sync.OnceValue(func() error { _, err := c.Heal(t.Context()); return err })
		h.onRead = func() {
			if h.read.Load() > int64(len(h.fileOf)/2) && repair() == nil {
				stop()
			}
		}
		if err := c.Collect(ctx); ctx.Err() == nil || err == nil {
			return fmt.Errorf("the collection was not stopped: %v, %v", err, repair())
		}
		must(t, marks.Close())
		h.onRead, c = nil, start()
		return c.Collect(t.Context())
	})
	defer marks.Close()
	v, done := h.View()
	condemned := 0
	for p := range namespace.Packs(v) {
		if garbage := (p.Number-1)%10 == 0; garbage != (p.State == namespace.PackCondemned) {
			t.Fatalf("pack %+v", p)
		} else if garbage {
			condemned++
		}
	}
	if gen := namespace.GetCollection(v).Gen; gen != 1 || condemned != files/10 || h.read.Load() > int64(len(h.fileOf)) {
		t.Errorf("%d collections read %d manifest nodes and condemned %d packs", gen, h.read.Load(), condemned)
	}
	done()

	measure(t, "deleting a tenth", func() error { return c.Reap(t.Context()) })
	read := h.read.Load()
	measure(t, "next collection", func() error { return c.Collect(t.Context()) })
	if again := h.read.Load() - read; again > 0 {
		t.Errorf("the next collection read %d manifest nodes again", again)
	}
	measure(t, "looking for bad packs", func() error { _, err := c.Heal(t.Context()); return err })
	t.Logf("on disk: state %d MiB, scratch space %d MiB", diskUse(filepath.Join(path, "state"))>>20, diskUse(filepath.Join(path, "marks"))>>20)
}
