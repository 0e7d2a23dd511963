package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/consensus"
	"github.com/spokefs/spokefs/fabric/hub/state"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/backup"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/mem"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// The simulated state is a set of packs, which the commands "+KEY" and "-KEY" change, and a list of all commands.
var simState = state.Config{Cache: 1 << 20, MemTable: 256 << 10, Apply: func(v kv.View, _ uint64, cmd []byte) []byte {
	if cmd[0] == '+' {
		v.Set(cmd[1:], []byte{1})
	} else {
		v.Delete(cmd[1:])
	}
	all, _ := v.Get([]byte("all"))
	v.Set([]byte("all"), slices.Concat(all, cmd))
	return []byte{0}
}}

func packsOf(m *state.Machine) (keys []string) {
	v, done := m.View()
	defer done()
	for k := range v.Scan([]byte("ns/"), []byte("ns0")) {
		keys = append(keys, string(k))
	}
	return keys
}

// simGroup is a hub's group whose log can be truncated and rolled back.
type simGroup struct {
	t       *testing.T
	bucket  mem.Bucket
	dir     disk.Dir
	machine *state.Machine
	log     []consensus.Entry // log[i] has the index i+1
	first   uint64            // the first index that is not truncated
	now     time.Time
	states  map[[32]byte]bool // all that it has been in
	during  func()            // runs on both sides of a checkpoint
}

func (g *simGroup) tick() time.Time {
	g.now = g.now.Add(time.Second)
	return g.now
}

// commit adds one entry.
func (g *simGroup) commit(cmds ...[]byte) {
	e := consensus.Entry{Index: uint64(len(g.log) + 1), Appended: g.tick().UnixNano(), Commands: cmds}
	g.log = append(g.log, e)
	g.machine.Apply(slices.Repeat([]uint64{e.Index}, len(cmds)), cmds)
	g.states[g.machine.Hash()] = true
}

func (g *simGroup) write() {
	key := fmt.Sprint("ns/", g.tick().Unix())
	must(g.t, g.bucket.Put(g.t.Context(), key, []byte(key)))
	g.commit([]byte("+" + key))
}

func (g *simGroup) collect() {
	if keys := packsOf(g.machine); len(keys) > 0 {
		g.commit([]byte("-" + keys[0]))
		must(g.t, g.bucket.Delete(g.t.Context(), keys[0]))
	}
}

// startFrom replaces the hub by a copy of its disks and its bucket after so many entries.
func (g *simGroup) startFrom(entries int) {
	if g.machine != nil {
		must(g.t, g.machine.Close())
	}
	g.dir = disk.NewMem()
	var err error
	g.machine, err = state.Open(simState, g.dir)
	must(g.t, err)
	g.log = g.log[:entries]
	for _, e := range g.log {
		g.machine.Apply(slices.Repeat([]uint64{e.Index}, len(e.Commands)), e.Commands)
	}
	for _, key := range packsOf(g.machine) {
		must(g.t, g.bucket.Put(g.t.Context(), key, []byte(key)))
	}
	g.first = 1
	g.commit()
}

func (g *simGroup) Newest() (consensus.EntryID, error) { return g.log[len(g.log)-1].EntryID, nil }
func (g *simGroup) Applied() uint64                    { return g.machine.Applied() }
func (g *simGroup) Leader() Leader                     { return Leader{Term: 2, ClusterVersion: fabric.Spoken().Min} }
func (g *simGroup) Needs(key string) bool              { return slices.Contains(packsOf(g.machine), key) }

func (g *simGroup) Since(after consensus.EntryID) iter.Seq2[consensus.Entry, error] {
	return func(yield func(consensus.Entry, error) bool) {
		if after.Index < g.first || after.Index > uint64(len(g.log)) || g.log[after.Index-1].EntryID != after {
			yield(consensus.Entry{}, consensus.ErrGap)
			return
		}
		for _, e := range g.log[after.Index:] {
			if !yield(e, nil) {
				return
			}
		}
	}
}

func (g *simGroup) Checkpoint(use func([]backup.Source, map[string]any) error) error {
	g.during()
	must(g.t, g.machine.Checkpoint("c"))
	g.during()
	dir, err := g.dir.Dir("c")
	must(g.t, err)
	return use([]backup.Source{{Path: StatePath, Dir: dir}}, nil)
}

// PacksOf claims a size at which three fill a segment.
func (g *simGroup) PacksOf(cmd []byte) []storage.Object {
	if key, ok := strings.CutPrefix(string(cmd), "+"); ok {
		return []storage.Object{{Key: key, Size: segmentPackBytes/3 + 1}}
	}
	return nil
}

func (g *simGroup) WatchPacks() func() []string {
	seen := len(g.log)
	return func() (keys []string) {
		for ; seen < len(g.log); seen++ {
			for _, cmd := range g.log[seen].Commands {
				for _, p := range g.PacksOf(cmd) {
					keys = append(keys, p.Key)
				}
			}
		}
		return keys
	}
}

// cutBucket fails some changes, before or after they take effect, and calls changed after each that does.
type cutBucket struct {
	storage.Bucket
	mu       sync.Mutex
	rand     *rand.Rand
	reliable bool
	changed  func()
}

func (b *cutBucket) change(do func() error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	luck := b.rand.IntN(40)
	if luck == 0 && !b.reliable {
		return storage.ErrUnavailable
	}
	err := do()
	b.changed()
	if luck == 1 && !b.reliable {
		return storage.ErrUnavailable
	}
	return err
}

func (b *cutBucket) Put(ctx context.Context, key string, body []byte) error {
	return b.change(func() error { return b.Bucket.Put(ctx, key, body) })
}

func (b *cutBucket) Delete(ctx context.Context, key string) error {
	return b.change(func() error { return b.Bucket.Delete(ctx, key) })
}

type sim struct {
	*simGroup
	rand    *rand.Rand
	far     *cutBucket
	shipper *Shipper // nil after a failure
	standby *Follower
	usable  bool // the stream has had a state, and must not lose it
}

func newSim(t *testing.T, seed uint64) *sim {
	s := &sim{rand: rand.New(rand.NewPCG(seed, 1))}
	s.simGroup = &simGroup{t: t, now: time.Unix(1e9, 0), states: map[[32]byte]bool{}}
	s.during = func() { []func(){s.write, s.collect, func() {}}[s.rand.IntN(3)]() }
	s.far = &cutBucket{Bucket: &mem.Bucket{}, rand: rand.New(rand.NewPCG(seed, 2))}
	s.far.changed = func() {
		f := s.newFollower(disk.NewMem())
		defer f.Close()
		s.check(f)
	}
	s.startFrom(0)
	s.standby = s.newFollower(disk.NewMem())
	t.Cleanup(func() { must(t, errors.Join(s.standby.Close(), s.machine.Close())) })
	return s
}

func (s *sim) replica() Replica { return Replica{Stored: s.far, Plain: s.far} }

func (s *sim) newFollower(dir disk.Dir) *Follower {
	return &Follower{Stream: s.replica().Stream("ns"), Dir: dir, Config: simState, Speaks: fabric.Spoken()}
}

func (s *sim) newShipper() *Shipper {
	return &Shipper{
		Replica: s.replica(), Copier: NewCopier(&s.bucket, s.far, false, 0), Name: "ns", Group: s, Now: s.tick, Log: slog.New(slog.DiscardHandler),
	}
}

// check promotes a follower in thought: its state must be one that the hub has had, with all its packs.
func (s *sim) check(f *Follower) {
	switch err := f.CatchUp(s.t.Context()); {
	case err != nil:
		s.t.Errorf("catch up: %v", err)
	case f.State() == nil && s.usable && f.At().LeftOut == "":
		s.t.Error("the stream has lost its state")
	case f.State() == nil:
	case !s.states[f.State().Hash()]:
		s.t.Errorf("the hub never had the state of segment %d", f.At().Number)
	default:
		s.usable = true
		for _, key := range packsOf(f.State()) {
			if there, _ := exists(s.t.Context(), s.far, key); !there {
				s.t.Errorf("segment %d needs %s, which the replica lacks", f.At().Number, key)
			}
		}
	}
}

// attempt calls a shipper that has resumed, and reports whether that has succeeded.
func (s *sim) attempt(call func(*Shipper, context.Context) error) bool {
	var err error
	if s.shipper == nil {
		s.shipper = s.newShipper()
		err = s.shipper.Resume(s.t.Context())
	}
	if err == nil {
		err = call(s.shipper, s.t.Context())
	}
	if err != nil {
		s.shipper = nil
	}
	return err == nil
}

func (s *sim) step() {
	switch n := s.rand.IntN(100); {
	case n < 30:
		s.write()
	case n < 40:
		s.collect()
	case n < 45:
		s.commit()
	case n < 60:
		s.attempt((*Shipper).Ship)
	case n < 67:
		s.attempt((*Shipper).SaveBase)
	case n < 74:
		s.attempt((*Shipper).Sweep)
	case n < 78: // another node leads for a moment, unknown to this one
		s.newShipper().Resume(s.t.Context())
	case n < 81:
		s.first = uint64(len(s.log))
	case n < 84:
		s.startFrom(max(0, len(s.log)-s.rand.IntN(5)))
		s.shipper = nil
	case n < 85:
		s.newShipper().LeaveOut(s.t.Context(), "barred")
		s.shipper = nil
	case n < 90:
		crashed := s.standby.Dir.(*disk.Mem).Crash(s.rand, 50)
		must(s.t, s.standby.Close())
		s.standby = s.newFollower(crashed)
	default:
		s.check(s.standby)
	}
}

// After every single change of the replica, a new standby finds a past state of the hub with all its packs. So does one that
// follows now and then, and loses power. In the end both have the hub's state, and the replica has no garbage.
func TestSimCutAtEveryStep(t *testing.T) {
	testenv.Long(t)
	seeds, _ := strconv.Atoi(os.Getenv("SPOKEFS_SEEDS"))
	if testing.Short() {
		seeds = 2
	}
	for seed := range uint64(cmp.Or(seeds, 10)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := newSim(t, seed)
			for i := 0; i < 80 && !t.Failed(); i++ {
				s.step()
			}
			s.far.reliable = true
			s.during = func() {}
			s.shipper = nil
			if !s.attempt((*Shipper).Sweep) {
				t.Fatal("the shipper has not recovered")
			}
			if s.check(s.standby); s.standby.State().Hash() != s.machine.Hash() {
				t.Error("the standby has not caught up")
			}
			ours, _ := keysOf(t.Context(), &s.bucket, "ns/")
			if theirs, _ := keysOf(t.Context(), s.far, "ns/"); !slices.Equal(ours, theirs) {
				t.Errorf("the replica has %v, and the hub %v", theirs, ours)
			}
		})
	}
}

func TestRollbackOverAnEntryThatOnlyTheOriginHas(t *testing.T) {
	s := newSim(t, 0)
	s.far.reliable = true
	s.during = s.write
	before := len(s.log)
	must(t, s.newShipper().Resume(t.Context()))
	s.startFrom(before)
	s.write()
	s.attempt((*Shipper).Ship)
	if s.check(s.standby); s.standby.State().Hash() != s.machine.Hash() {
		t.Error("the standby has another state than the hub")
	}
}
