package state_test

import (
	"fmt"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/state"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

// slowDisk serves 128 reads at a time, and has no page cache. Only a read that continues the last one of its file is free.
type slowDisk struct {
	latency atomic.Int64 // nanoseconds
	queue   chan struct{}
	reads   atomic.Int64
}

type (
	plainDir = disk.Dir
	slowDir  struct {
		plainDir
		on *slowDisk
	}
	slowFS struct {
		vfs.FS
		on *slowDisk
	}
	slowFile struct {
		vfs.File
		on   *slowDisk
		next atomic.Int64
	}
)

func (d slowDir) Dir(name string) (disk.Dir, error) {
	sub, err := d.plainDir.Dir(name)
	return slowDir{sub, d.on}, err
}

func (d slowDir) VFS() (vfs.FS, string) {
	fs, path := d.plainDir.VFS()
	return slowFS{fs, d.on}, path
}

func (fs slowFS) Open(name string, _ ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.Open(name)
	return &slowFile{File: f, on: fs.on}, err
}

func (f *slowFile) ReadAt(p []byte, off int64) (int, error) {
	if latency := f.on.latency.Load(); latency > 0 && f.next.Swap(off+int64(len(p))) != off {
		f.on.reads.Add(1)
		f.on.queue <- struct{}{}
		time.Sleep(time.Duration(latency))
		<-f.on.queue
	}
	return f.File.ReadAt(p, off)
}

// packOf returns the commands that add a pack of new chunks, from the nth on, with a manifest node for those of the pack before.
func packOf(n int, before []storage.Ref) (refs []storage.Ref, ops []namespace.Op) {
	end := &namespace.PackEnd{Key: fmt.Sprint("main-0123456789abcdef/7f/", n), Size: 17 << 20}
	for i := range perPack {
		r := chunkOf(n + i)
		refs = append(refs, r)
		e := namespace.PackEntry{Ref: r, Kind: storage.Chunk, Form: storage.Raw, Off: uint32(i * 70_000), Len: r.Len}
		end.Entries = append(end.Entries, e)
	}
	if len(before) > 0 {
		r := chunkOf(-n)
		r.Len = 9000
		end.Entries = append(end.Entries, namespace.PackEntry{Ref: r, Kind: storage.Node, Form: storage.Raw, Len: r.Len, Children: before})
	}
	return refs, []namespace.Op{&namespace.PackBegin{Key: end.Key}, end}
}

// Only the disk takes time here. SPOKEFS_CHUNKS is the size of the index, which is always 20 times that of its cache.
func TestManyNodesSaveIntoALargeIndex(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("takes minutes under the race detector, where Pebble checks itself at each read")
	}
	const nodes, bytesPerEntry = 64, 35
	chunks, packsPerNode := 150_000, 2
	if n, err := strconv.Atoi(os.Getenv("SPOKEFS_CHUNKS")); err == nil {
		chunks, packsPerNode = n, 40
	}
	synctest.Test(t, func(t *testing.T) {
		slow := &slowDisk{queue: make(chan struct{}, 128)}
		cache := int64(chunks) * bytesPerEntry / 20
		cfg := state.Config{Cache: cache, MemTable: uint64(min(4*cache, 32<<20))}
		cfg.Apply = func(v kv.View, index uint64, cmd []byte) []byte {
			c, _ := namespace.DecodeCommand(cmd)
			if res := namespace.Apply(v, index, c); len(res.Ops) != 2 || res.Ops[1].Code != fabric.OK {
				t.Errorf("command %d: %+v", index, res)
			}
			return nil
		}
		m, err := state.Open(cfg, slowDir{disk.NewMem(), slow})
		if err != nil {
			t.Fatal(err)
		}
		defer m.Close()
		turn := make(chan struct{}, 1)
		apply := func(ops []namespace.Op) {
			turn <- struct{}{}
			m.Apply([]uint64{m.Applied() + 1}, [][]byte{namespace.AppendCommand(nil, &namespace.Command{Ops: ops})})
			<-turn
		}
		for n := 0; n < chunks; n += perPack {
			_, ops := packOf(n, nil)
			apply(ops)
		}
		if err := m.Checkpoint("filled"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()

		slow.latency.Store(int64(100 * time.Microsecond))
		began := time.Now()
		var saved atomic.Int64
		var saving sync.WaitGroup
		for node := range nodes {
			saving.Go(func() {
				var before []storage.Ref
				for i := range packsPerNode {
					refs, ops := packOf(2*chunks+(node*packsPerNode+i)*perPack, before)
					v, done := m.View()
					for at := range namespace.LocateAll(v, refs) { // the node asks which chunks the hub lacks
						if at.Key != "" {
							t.Errorf("a new chunk is in %s", at.Key)
						}
					}
					done()
					apply(ops)
					for _, r := range refs {
						saved.Add(int64(r.Len))
					}
					before = refs
				}
			})
		}
		saving.Wait()
		rate := float64(saved.Load()) / time.Since(began).Seconds() / 1e9
		reads := float64(slow.reads.Load()) / float64(nodes*packsPerNode*perPack)
		t.Logf("%.1f GB/s, with %.1f reads from the disk for each chunk", rate, reads)
		if rate < 10 {
			t.Errorf("%.1f GB/s, want at least 10", rate)
		}
	})
}
