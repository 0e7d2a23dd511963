package spoke_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/fstest"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/internal/testenv"
)

// deferring is a portal whose callers need nothing to be durable before Sync.
type deferring struct {
	fabric.Portal
	spoke *spoke.Spoke
	alone bool // it is the only site
}

func (p deferring) As(who fabric.Cred) fabric.FS {
	who.Commit = fabric.CommitSync
	return deferringFS{p.Portal.As(who), p}
}

type deferringFS struct {
	fabric.FS
	p deferring
}

// Make publishes the inode if there are other sites: the suite takes its number there, where programs would
// take its name.
func (fs deferringFS) Make(ctx context.Context, dir fabric.Ino, name string, spec fabric.NodeSpec) (fabric.Attr, fabric.Change, error) {
	a, ch, err := fs.FS.Make(ctx, dir, name, spec)
	if err == nil && !fs.p.alone {
		err = fs.Sync(ctx, dir)
	}
	return a, ch, err
}

// StatFS publishes first: usage is the hub's, and the suite takes Sync for a publish.
func (fs deferringFS) StatFS(ctx context.Context) (fabric.Usage, error) {
	if err := fs.p.spoke.FlushAll(ctx); err != nil {
		return fabric.Usage{}, err
	}
	return fs.FS.StatFS(ctx)
}

func deferringWorld(policy fabric.Policy, spokes ...*local.Spoke) fstest.World {
	w := world(spokes...)
	for i, s := range spokes {
		s.Site.Set("main", s.Spoke, "/", policy)
		w.Portals[i] = deferring{s.Portal("main"), s.Spoke, len(spokes) == 1}
	}
	return w
}

// TestStepsAreAFileSystem holds spokes that change names by themselves to the suite, and to memfs.
func TestStepsAreAFileSystem(t *testing.T) {
	testenv.Long(t)
	one := func(policy fabric.Policy, cfg spoke.Config) func(h *local.Hub) fstest.World {
		return func(h *local.Hub) fstest.World { return deferringWorld(policy, h.Volatile("a", cfg)) }
	}
	for name, open := range map[string]func(h *local.Hub) fstest.World{
		"lingering": one(fabric.Policy{}, spoke.Config{Linger: time.Hour, Idle: time.Hour}),
		"short":     one(fabric.Policy{}, spoke.Config{Backlog: 200, Inodes: 8}),
		"durable":   one(durable, spoke.Config{}),
		"quota": func(h *local.Hub) fstest.World {
			if err := h.Engine().SetQuota(t.Context(), &namespace.SetQuota{Dir: fabric.RootIno, Path: "/", Inodes: 1 << 20}); err != nil {
				t.Error(err)
			}
			return one(fabric.Policy{}, spoke.Config{InodeCredit: 4})(h)
		},
		"two": func(h *local.Hub) fstest.World {
			eager := spoke.Config{Shared: time.Nanosecond}
			return deferringWorld(fabric.Policy{}, h.Remote("a", eager), h.Volatile("b", eager))
		},
		"restarts": func(h *local.Hub) fstest.World {
			s := h.Volatile("a", spoke.Config{})
			w := deferringWorld(durable, s)
			w.Shake = func(*testing.T) []fabric.Portal {
				s.Restart()
				return deferringWorld(durable, s).Portals
			}
			return w
		},
	} {
		t.Run(name, func(t *testing.T) {
			fstest.Run(t, open(local.NewHub(t)))
			fstest.Seeds(t, 3, func(t *testing.T, seed uint64) {
				fstest.Random(t, open(local.NewHub(t)), reference(), seed, 400)
				fstest.Race(t, open(local.NewHub(t)), seed)
			})
		})
	}
}

// unpack does to a new directory what tar and git do.
func (s *farSite) unpack(dir string, files int) {
	s.mkdir(dir)
	for i := range files {
		p := fmt.Sprint(dir, "/", i)
		ino := s.add(p+".tmp", p)
		if s.who.Commit == fabric.CommitReply {
			s.sync(ino) // as at a close over NFS
		}
		for _, set := range []fabric.SetBits{fabric.SetMtime, fabric.SetUID, fabric.SetMode} {
			_, err := s.fs().SetAttr(s.t.Context(), ino, fabric.SetAttr{Set: set, Mtime: 7, UID: 8, Mode: 0o640})
			s.must(err)
		}
		if i%2 == 0 {
			s.rename(p+".tmp", p)
		} else {
			s.link(p+".tmp", p)
			s.must(s.remove(p + ".tmp"))
		}
	}
}

// entries lists a directory, without how long each entry may be kept.
func (s *farSite) entries(dir string) (all []fabric.Entry) {
	for e, err := range s.fs().ReadDir(s.t.Context(), s.ino(dir), fabric.Pos{}) {
		s.must(err)
		e.Attr.Fresh = 0
		all = append(all, e)
	}
	return all
}

// The count of round trips does not grow with the tree.
func TestUnpackingTakesAFewRoundTrips(t *testing.T) {
	for commit, policy := range map[fabric.Commit]fabric.Policy{fabric.CommitSync: {}, fabric.CommitReply: durable} {
		twoSites(t, policy, func(t *testing.T, _ *local.Hub, a, _ *farSite) {
			a.who.Commit = commit
			took := trips(func() {
				a.mkdir("top")
				for i := range 5 {
					a.unpack(fmt.Sprint("top/", i), 20)
				}
			})
			if took > 6 {
				t.Errorf("%+v: %d round trips", policy, took)
			}
		})
	}
}

// One worker's wait sends the others' unfinished files too, and their next changes then wait. So the scheduler decides how many
// round trips there are, but they stay far fewer than the files.
func TestTheHubComesToWhatConcurrentUnpackersWereTold(t *testing.T) {
	const workers, files = 5, 20
	for commit, policy := range map[fabric.Commit]fabric.Policy{fabric.CommitSync: {}, fabric.CommitReply: durable} {
		twoSites(t, policy, func(t *testing.T, _ *local.Hub, a, b *farSite) {
			a.who.Commit = commit
			took := trips(func() {
				a.mkdir("top")
				var wg sync.WaitGroup
				for i := range workers {
					wg.Go(func() { a.unpack(fmt.Sprint("top/", i), files) })
				}
				wg.Wait()
			})
			if took > workers*files/2 {
				t.Errorf("%+v: %d round trips", policy, took)
			}
			told := append(a.entries("top"), a.entries("top/3")...)
			if seen := append(b.entries("top"), b.entries("top/3")...); len(told) != workers+files || !slices.Equal(told, seen) {
				t.Errorf("told %+v\nseen %+v", told, seen)
			}
			b.sees("top/4/19", "top/4/19")
		})
	}
}

func TestNamesAreAtTheHubWhenPromised(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, _ *farSite) {
		dir := a.mkdir("d")
		has := func(name string, want bool) {
			t.Helper()
			if _, _, ok := namespace.GetDentry(h.State(), dir, name); ok != want {
				t.Errorf("the hub has %q: %v", name, ok)
			}
		}
		a.mkdir("d/above")
		ino := a.add("d/above/file", "text")
		has("above", false)
		a.sync(ino)
		has("above", true)
		a.mkdir("d/synced")
		a.sync(dir)
		has("synced", true)
		a.mkdir("d/left")
		time.Sleep(2 * rtt)
		has("left", true)
		a.mkdir("d/earlier")
		a.who.Commit = fabric.CommitReply
		a.mkdir("d/nfs")
		has("earlier", true)
		has("nfs", true)
	})
}

func TestDirectoryIsGivenBack(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, b *farSite) {
		a.unpack("d", 1)
		underW := func(want bool) {
			t.Helper()
			if _, ok := namespace.GetW(h.State(), a.ino("d")); ok != want {
				t.Errorf("under W: %v", ok)
			}
		}
		underW(true)
		time.Sleep(expiry)
		underW(false)
		if n := trips(func() { a.sees("d", "{0:d/0}") }); n > 0 {
			t.Errorf("%d round trips for what was made here", n)
		}
		a.add("d/1", "")
		a.add("d/2", "")
		underW(true)
		b.add("d/3", "")
		a.add("d/4", "")
		a.add("d/5", "")
		underW(false)
		a.sees("d", "{0:d/0 1: 2: 3: 4: 5:}")
	})
}

// Steps are carried out once, whether the hub had them or not, and whether the session is still there.
func TestStepsOutliveProcessAndSession(t *testing.T) {
	for _, arrived := range []bool{false, true} {
		for _, expired := range []bool{false, true} {
			eachReturn(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, b *farSite, back func()) {
				a.unpack("d", 2)
				dir := a.ino("d")
				if arrived {
					time.Sleep(rtt * 5 / 4) // lingered, and there; the answer is in flight
				}
				a.Sever()
				a.unpack("d/sub", 1)
				if expired {
					b.must(b.setMode(dir, 0o755)) // which ends the session, without a look at the names
					if _, ok := namespace.GetW(h.State(), dir); ok {
						t.Error("the directory is still under W")
					}
				}
				back()
				b.sees(".", "{d:{0:d/0 1:d/1 sub:{0:d/sub/0}}}")
			})
		}
	}
}

func TestStepsThatMeetAConflictLoseNothing(t *testing.T) {
	eachReturn(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite, back func()) {
		a.mkdir("d")
		a.sync(a.add("d/removed", "a"))
		a.Sever()
		a.must(a.remove("d/removed"))
		a.add("d/made", "made")
		a.unpack("d/tree", 1)
		a.add("d/tmp", "linked")
		a.link("d/tmp", "d/linked")
		a.must(a.remove("d/tmp"))
		a.add("d/tmp", "renamed")
		a.rename("d/tmp", "d/renamed")
		a.add("d/alone", "a")
		for _, name := range []string{"removed", "made", "tree", "linked", "renamed"} {
			b.sync(b.add("d/"+name, "b"))
		}
		b.sees(namespace.ParkName, "<not exist>")
		back()
		for _, s := range []*farSite{a, b} {
			s.sees("d", "{linked:b made:b removed:ab renamed:b tree:b}")
			s.sees(namespace.ParkName, "{   a linked linked made renamed {0:d/tree/0}}") // three empty notes of what was skipped
		}
		if n := a.Status().Parked; n != 9 {
			t.Errorf("%d conflicts counted", n)
		}
	})
}

func TestSyncTellsOfAParkedName(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
		dir := a.mkdir("d")
		f := must[fabric.File](t)(a.fs().Open(t.Context(), a.add("d/file", "a"), fabric.OpenWrite))
		a.Sever()
		b.add("d/file", "b")
		returns["healed"](a)
		for _, err := range []error{f.Sync(t.Context()), a.fs().Sync(t.Context(), dir)} {
			if fabric.CodeOf(err) != fabric.Fenced {
				t.Error(err)
			}
		}
		a.sync(dir)
	})
}

func TestSnapshotHasTheStepsBeforeIt(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, b *farSite) {
		a.mkdir("d")
		a.unpack("d/sub", 2)
		a.must(h.Engine().TakeSnapshot(t.Context(), &namespace.TakeSnapshot{Name: "s", Root: fabric.RootIno, Path: "/"}, true))
		a.unpack("later", 1) // numbers that were allotted before the snapshot
		b.sees("later", "{0:later/0}")
		b.sees(".snapshot/s", "{d:{sub:{0:d/sub/0 1:d/sub/1}}}")
	})
}

func TestNewQuotaCountsSteps(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, _ *farSite) {
		dir := a.mkdir("d")
		a.unpack("d/sub", 2)
		a.must(h.Engine().SetQuota(t.Context(), &namespace.SetQuota{Dir: dir, Path: "/d", Inodes: 6}))
		a.mkdir("d/new")
		a.add("d/new/last", "")
		for _, p := range []string{"d", "d/sub", "d/new"} {
			if _, _, err := a.fs().Make(t.Context(), a.ino(p), "over", fabric.NodeSpec{Type: fabric.TypeFile}); fabric.CodeOf(err) != fabric.Quota {
				t.Errorf("in %s: %v", p, err)
			}
		}
	})
}

// The request comes again when it could have its effect again, before and after a restart.
func TestRequestThatWasAStepHasOneEffect(t *testing.T) {
	twoSites(t, durable, func(t *testing.T, _ *local.Hub, a, _ *farSite) {
		remove := func() {
			a.who.Op = [16]byte{1}
			a.must(a.remove("d/file"))
			a.who.Op = [16]byte{}
		}
		a.who.Commit = fabric.CommitReply
		a.mkdir("d")
		a.add("d/file", "first")
		if n := trips(remove); n > 0 {
			t.Errorf("%d round trips", n)
		}
		a.sync(a.add("d/file", "second"))
		remove()
		a.Sever()
		a.crash(0)
		remove()
		a.sees("d", "{file:second}")
	})
}

// By the time that the request comes again, the next process has the directory and could make a step of it.
func TestRequestOfAnEarlierProcessHasOneEffect(t *testing.T) {
	twoSites(t, durable, func(t *testing.T, _ *local.Hub, a, _ *farSite) {
		remove := func(request byte, p string) int {
			a.who.Op = [16]byte{request}
			defer func() { a.who.Op = [16]byte{} }()
			return trips(func() { a.must(a.remove(p)) })
		}
		a.who.Commit = fabric.CommitReply
		a.mkdir("d")
		a.add("d/file", "first")
		remove(1, "d/file")
		a.Sever()
		a.crash(0)
		a.add("d/other", "")
		a.add("d/file", "second")
		remove(1, "d/file")
		a.sees("d", "{file:second other:}")

		a.mkdir("new")
		a.add("new/file", "")
		if n := remove(2, "new/file"); n > 0 {
			t.Errorf("%d round trips in a directory that no earlier process knew", n)
		}
		a.mkdir("old")
		a.crash(0)
		time.Sleep(namespace.RequestLife)
		a.add("old/other", "")
		a.add("old/file", "")
		if n := remove(3, "old/file"); n > 0 {
			t.Errorf("%d round trips when all earlier requests are over", n)
		}
	})
}

func (s *farSite) setMode(ino fabric.Ino, mode uint16) error {
	_, err := s.fs().SetAttr(s.t.Context(), ino, fabric.SetAttr{Set: fabric.SetMode, Mode: mode})
	return err
}
