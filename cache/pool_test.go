package cache

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/internal/golden"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

// sized is a disk of a given size, of which other programs use some. It counts only the cache's bytes,
// and does not fail writes.
type sized struct {
	inner
	total      int64
	own, other *atomic.Int64
}

func newSized(total int64) sized {
	return sized{disk.NewMem(), total, new(atomic.Int64), new(atomic.Int64)}
}

func (d sized) Usage() (total, free int64, err error) {
	return d.total, max(d.total-d.own.Load()-d.other.Load(), 0), nil
}

func openPool(t *testing.T, cfg Config, disks ...Disk) *Pool {
	t.Helper()
	p, err := OpenPool(cfg, disks, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	return p
}

func openStore(t *testing.T, p *Pool, namespace string, deps Deps) *Store {
	t.Helper()
	s, err := p.Open(namespace, deps)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestNamespacesShareOneLimit(t *testing.T) {
	d := Disk{Dir: disk.NewMem()}
	cfg := Config{Capacity: 4 << 20}
	p := openPool(t, cfg, d)
	a, b := openStore(t, p, "a", Deps{}), openStore(t, p, "b", Deps{})
	if _, err := p.Open("a", Deps{}); err == nil {
		t.Error("a namespace was opened twice")
	}
	first := add(a, 0, 60, 50_000)
	if resident(b, first) != 0 {
		t.Error("one namespace sees the blobs of another")
	}
	a.Keep(first[:5], 1)
	second := add(b, 100, 160, 50_000)
	if st := p.Stats(); st.Bytes > cfg.Capacity || st.Bytes != a.Stats().Bytes+b.Stats().Bytes || resident(b, second) != 60 || resident(a, first[:5]) != 5 {
		t.Errorf("%+v", st)
	}
	if a.Close(); b.Stats().Kept != 0 {
		t.Error("the scores of a closed store remain")
	}
	p.Close()

	// A namespace that is not opened again counts too, and gives way.
	p = openPool(t, cfg, d)
	readAll(t, openStore(t, p, "b", Deps{}), second)
	c := openStore(t, p, "c", Deps{})
	add(c, 0, 200, 50_000)
	if st := p.Stats(); st.Bytes > cfg.Capacity || st.Bytes != c.Stats().Bytes {
		t.Errorf("%+v", st)
	}
	p.Close()
	if st := openPool(t, Config{Capacity: 1 << 20}, d).Stats(); st.Bytes > 1<<20 || st.Bytes < 1<<19 {
		t.Errorf("after a start with a lower limit: %+v", st)
	}
}

func TestBudget(t *testing.T) {
	for _, c := range []struct {
		own, total, free, minFree int64
		dedicated                 bool
		want                      int64
	}{
		{200, 1000, 600, 0, false, 600},
		{200, 1000, 600, 0, true, 750},
		{200, 1000, 600, 500, false, 300},
		{200, 1000, 0, 0, false, 150},
		{0, 1000, 10, 0, true, 0},
		{0, 1 << 44, 1 << 44, 0, true, 1<<44 - 1<<30},
	} {
		if got := budgetOf(c.own, c.free, Config{MinFree: c.minFree}.minFreeOf(c.total), c.dedicated); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestMinFreePercent(t *testing.T) {
	for minFree, want := range map[int64]int64{0: 80 << 20, 10 << 20: 80 << 20, 30 << 20: 70 << 20} {
		p := openPool(t, Config{Capacity: 1 << 30, MinFree: minFree, MinFreePercent: 20}, Disk{Dir: newSized(100 << 20), Dedicated: true})
		if p.limit != want {
			t.Errorf("with MinFree %d the cache may take %d bytes, want %d", minFree, p.limit, want)
		}
	}
}

func TestDisksFillInProportionAndKeepTheirFloor(t *testing.T) {
	const floor = 8 << 20
	disks := []sized{newSized(32 << 20), newSized(56 << 20)}
	p := openPool(t, Config{Capacity: 40 << 20, MinFree: floor}, Disk{Dir: disks[0], Dedicated: true}, Disk{Dir: disks[1], Dedicated: true})
	s := openStore(t, p, "a", Deps{})
	settle := func() (on [2]int64) {
		p.background.Wait()
		for i, d := range p.Stats().Disks {
			on[i] = d.Bytes
			disks[i].own.Store(d.Bytes)
		}
		return on
	}
	var refs []storage.Ref
	for i := range 360 {
		refs = append(refs, add(s, i, i+1, 100_000)...)
		settle()
	}
	if on := settle(); on[0] < 8<<20 || on[0] > 16<<20 || resident(s, refs) != len(refs) {
		t.Errorf("bytes on disks with room for 24 and 48 MiB: %v", on)
	}
	disks[0].other.Store(32<<20 - disks[0].own.Load())
	p.Check()
	if on := settle(); disks[0].other.Load()+on[0] > 32<<20-floor {
		t.Errorf("another program filled the first disk: %v", on)
	}
	readAll(t, s, refs)
	before := p.Stats().Bytes
	disks[1].other.Store(56<<20 - disks[1].own.Load())
	p.Check()
	if on := settle(); on[0]+on[1] > before-5<<20 || on[0]+on[1] < before-floor-1<<20 {
		t.Errorf("and the second, when the cache had %d bytes: %v", before, on)
	}
	if s.Yield() {
		t.Error("evicting from dedicated disks cannot help the journal")
	}
}

func TestARetiredDiskIsEmptied(t *testing.T) {
	old := disk.NewMem()
	p := openPool(t, Config{}, Disk{Dir: old})
	refs := add(openStore(t, p, "a", Deps{}), 0, 50, 50_000)
	p.Close()
	p = openPool(t, Config{}, Disk{Dir: old, Retired: true}, Disk{Dir: disk.NewMem()})
	s := openStore(t, p, "a", Deps{})
	p.Check()
	readAll(t, s, refs)
	p.background.Wait()
	readAll(t, s, refs)
	if st := p.Stats(); st.Disks[0].Bytes != 0 || st.Corrupt != 0 {
		t.Errorf("%+v", st)
	}
}

func TestAFailingDiskIsTakenOut(t *testing.T) {
	testenv.Long(t)
	for name, fails := range map[string][]disk.Op{"reads": {disk.OpRead}, "writes": {disk.OpWrite}, "everything": {disk.OpRead, disk.OpWrite, disk.OpOpen, disk.OpRemove, disk.OpLook}} {
		t.Run(name, func(t *testing.T) {
			if testing.Short() && name != "everything" {
				t.Skip("one kind of failure is enough under the race detector, where each is slow")
			}
			r := newRig(t, Config{})
			r.store.Close()
			var broken atomic.Bool
			bad := disk.Faulty(disk.NewMem(), func(op disk.Op, _ string) error {
				if broken.Load() && slices.Contains(fails, op) {
					return syscall.EIO
				}
				return nil
			})
			disks := []Disk{{Dir: bad}, {Dir: disk.NewMem()}}
			p := openPool(t, Config{}, disks...)
			deps := Deps{Blobs: r.blobs, Verify: r.hasher.Verify}
			r.store = openStore(t, p, "a", deps)
			pass := func(n int) (misses int64) {
				before := r.store.Stats().Misses
				for i := range n {
					r.read(r.put(byte(i), 100_000))
				}
				return r.store.Stats().Misses - before
			}
			pass(60)
			broken.Store(true)
			pass(180)
			pass(180)
			if st := p.Stats(); !errors.Is(st.Disks[0].Err, syscall.EIO) || st.Disks[0].Bytes != 0 || st.Disks[1].Err != nil {
				t.Fatalf("%+v", st)
			}
			if n := pass(180); n != 0 {
				t.Errorf("%d misses on the remaining disk", n)
			}
			p.Close()
			r.store = openStore(t, openPool(t, Config{}, disks...), "a", deps)
			pass(180)
		})
	}
}

func TestRunningOutOfDescriptorsDeletesNothing(t *testing.T) {
	cfg := Config{Segment: 100_000}
	r := newRig(t, cfg)
	r.store.Close()
	var opensLeft atomic.Int64
	opensLeft.Store(1 << 30)
	d := disk.Faulty(disk.NewMem(), func(op disk.Op, _ string) error {
		if op == disk.OpOpen && opensLeft.Add(-1) < 0 {
			return syscall.EMFILE
		}
		return nil
	})
	pass := func() {
		for i := range 2 * maxFaults {
			r.read(r.put(byte(i), 60_000))
		}
	}
	r.openOn(cfg, d)
	pass()
	r.store.Close()
	files, _ := d.List()

	opensLeft.Store(5)
	if _, err := Open(cfg, Deps{Disk: d}); !errors.Is(err, syscall.EMFILE) {
		t.Errorf("a start without descriptors: %v", err)
	}
	opensLeft.Store(1 << 30)
	r.openOn(cfg, d)
	opensLeft.Store(0)
	pass()
	r.read(r.put(200, 60_000))
	opensLeft.Store(1 << 30)
	before := r.store.Stats().Misses
	pass()
	if now, _ := d.List(); !slices.Equal(now, files) || r.store.Stats().Misses != before || r.store.Stats().Corrupt != 0 {
		t.Errorf("%d files of %d are left; %+v", len(now), len(files), r.store.Stats())
	}
}

// withoutTables turns a cache into one of the previous release.
func withoutTables(t *testing.T, d disk.Dir) {
	entries, _ := d.List()
	for _, e := range entries {
		if _, ok := fileNumber(e.Name, tableSuffix); ok {
			if err := d.Remove(e.Name); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestSegmentsWithoutTablesStayReadable(t *testing.T) {
	r := newRig(t, Config{})
	r.store.Close()
	d := disk.NewMem()
	r.openOn(Config{}, d)
	refs := add(r.store, 0, 1000, 9000)
	r.store.Close()
	withoutTables(t, d)
	r.openOn(Config{}, d)
	readAll(t, r.store, refs)
	r.store.Evict(refs[:500])
	r.store.Close()
	r.openOn(Config{}, d)
	if resident(r.store, refs[:500]) != 0 {
		t.Error("evicted blobs came back")
	}
	readAll(t, r.store, refs[500:])
}

func TestAStartOnAFullDiskEvicts(t *testing.T) {
	for name, tables := range map[string]bool{"with tables": true, "without": false} {
		t.Run(name, func(t *testing.T) {
			cfg := Config{Segment: 1 << 20}
			r := newRig(t, cfg)
			refs := add(r.store, 0, 200, 50_000)
			r.store.Close()
			dir, err := disk.OS(r.path)
			if err != nil {
				t.Fatal(err)
			}
			if !tables {
				withoutTables(t, dir)
			}
			before, _ := allocated(t, r.path)
			var full disk.Full
			full.Set(true)
			d := newSized(before)
			d.inner = disk.Faulty(dir, full.Plan)
			d.own.Store(before)
			r.openOn(cfg, d)
			if after, _ := allocated(t, r.path); after > before*8/10 {
				t.Errorf("%d bytes of %d are left", after, before)
			}
			readAll(t, r.store, refs[150:])
		})
	}
}

func TestGoldenTable(t *testing.T) {
	const name = "testdata/table-v1.golden"
	r := newRig(t, Config{})
	r.store.Close()
	d := disk.NewMem()
	r.openOn(Config{}, d)
	refs := add(r.store, 1, 4, 10_000)
	r.store.Evict(refs[1:2])
	r.store.Close()
	got := content(t, d, tableName(1))
	golden.Format(t, name, got)
	r.openOn(Config{}, d)
	readAll(t, r.store, []storage.Ref{refs[0], refs[2]})
	if r.store.Has(refs[1]) {
		t.Error("the evicted blob came back")
	}
}

// Whatever a table holds, the cache opens and serves right bytes or none.
func FuzzTable(f *testing.F) {
	golden, err := os.ReadFile("testdata/table-v1.golden")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(golden)
	for i := 0; i < len(golden); i += 3 {
		damaged := slices.Clone(golden)
		damaged[i] ^= 0x11
		f.Add(damaged)
	}
	f.Fuzz(func(t *testing.T, table []byte) {
		d := disk.NewMem()
		s, err := Open(Config{}, Deps{Disk: d})
		if err != nil {
			t.Fatal(err)
		}
		refs := add(s, 1, 4, 10_000)
		s.Close()
		file, _ := d.Open(tableName(1), disk.ReadWrite)
		file.Truncate(0)
		file.WriteAt(table, 0)
		if s, err = Open(Config{}, Deps{Disk: d}); err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		for i, ref := range refs {
			_, want := fake(i+1, 10_000)
			if got, _ := s.Peek(ref); got != nil && !bytes.Equal(got, want) {
				t.Errorf("blob %d has wrong bytes", i)
			}
		}
		for s.Yield() {
		}
		if n := s.Stats().Bytes; n != 0 {
			t.Errorf("%d bytes are counted in an empty cache", n)
		}
	})
}
