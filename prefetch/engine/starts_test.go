package engine_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/prefetch"
)

// These tests start a program at one site, and then at a new one. Each call that takes any virtual time counts as a wait, so
// they also count those of lookups and listings.

// A program is what a start reads, in order.
type program []access

// access reads a whole file, or a window of a library.
type access struct {
	name     string
	off, len int
}

const (
	faultWindow = 128 << 10
	thinkTime   = 2 * time.Millisecond // after each access
)

// pkg is a Python package. A program imports half of its modules, and touches a sixth of its library in runs of four windows.
type pkg struct {
	name       string
	dirs       int
	libraryMiB int
}

const modulesPerDir = 12

func (p pkg) module(n int) string {
	return fmt.Sprintf("env/site-packages/%s/sub%d/__pycache__/m%d.pyc", p.name, n/modulesPerDir, n%modulesPerDir)
}

func (p pkg) library() string { return fmt.Sprintf("env/site-packages/%s/lib%[1]s.so.1", p.name) }

// Half of the modules travel with their inodes.
func sizeOfModule(n int) int { return []int{3_000, 12_000, 20_000, 45_000}[n%4] }

func (p pkg) install(s *site) {
	for n := range p.dirs * modulesPerDir {
		s.put(p.module(n), nil, sizeOfModule(n))
	}
	if p.libraryMiB > 0 {
		s.put(p.library(), nil, p.libraryMiB<<20)
	}
}

func (p pkg) imports() (steps program) {
	r := rand.New(rand.NewPCG(1, uint64(p.dirs)))
	const run = 4
	runs := r.Perm(p.libraryMiB << 20 / faultWindow / run)
	runs = runs[:len(runs)/6]
	for i, dir := range r.Perm(p.dirs) {
		for _, n := range r.Perm(modulesPerDir)[:modulesPerDir/2] {
			steps = append(steps, access{name: p.module(dir*modulesPerDir + n), len: sizeOfModule(n)})
		}
		for _, at := range runs[i*len(runs)/p.dirs : (i+1)*len(runs)/p.dirs] {
			for w := range run {
				steps = append(steps, access{p.library(), (at*run + w) * faultWindow, faultWindow})
			}
		}
	}
	return steps
}

func (p program) bytes() (n int64) {
	for _, a := range p {
		n += int64(a.len)
	}
	return n
}

// outcome is what one start has cost.
type outcome struct {
	waits    int
	took     time.Duration
	received int64
}

func (o outcome) String() string {
	return fmt.Sprintf("%d waits, %v, %.1f MB", o.waits, o.took.Round(time.Millisecond), float64(o.received)/1e6)
}

// process makes the calls of a kernel that caches names and keeps libraries mapped.
type process struct {
	*site
	ctx    context.Context
	mode   fabric.OpenMode
	inos   map[string]fabric.Ino
	mapped map[string]fabric.File
	waits  int
}

func (p *process) call(f func() error) {
	if timed(func() { p.must(f()) }) > 0 {
		p.waits++
	}
}

// find looks a path up. Like Python, it lists each directory of a package.
func (p *process) find(name string) fabric.Ino {
	if ino, ok := p.inos[name]; ok {
		return ino
	}
	dir := p.find(path.Dir(name))
	p.call(func() error {
		a, err := p.fs.Lookup(p.ctx, dir, path.Base(name))
		p.inos[name] = a.Ino
		return err
	})
	if strings.HasPrefix(path.Base(name), "sub") {
		p.call(func() (err error) {
			for _, err = range p.fs.ReadDir(p.ctx, p.inos[name], fabric.Pos{}) {
			}
			return err
		})
	}
	return p.inos[name]
}

func (p *process) access(a access) {
	f, ino := p.mapped[a.name], p.find(a.name)
	p.call(func() (err error) {
		if f == nil {
			if f, err = p.fs.Open(p.ctx, ino, p.mode); err != nil {
				return err
			}
		}
		_, err = f.ReadAt(p.ctx, make([]byte, a.len), int64(a.off))
		return err
	})
	if strings.Contains(a.name, ".so") {
		p.mapped[a.name] = f
	} else {
		p.must(f.Close(p.ctx))
	}
}

func (s *site) process() *process {
	return &process{site: s, ctx: s.t.Context(), mode: fabric.OpenRead}
}

// run runs a program, and waits until the node has ended its start.
func (p *process) run(steps program) (o outcome) {
	p.inos, p.mapped, p.waits = map[string]fabric.Ino{".": p.fs.Root()}, map[string]fabric.File{}, 0
	before := p.Traffic().Received
	o.took = timed(func() {
		for _, a := range steps {
			p.access(a)
			time.Sleep(thinkTime)
		}
	})
	for _, f := range p.mapped {
		p.must(f.Close(p.ctx))
	}
	time.Sleep(15 * time.Second)
	o.waits, o.received = p.waits, p.Traffic().Received-before
	return o
}

func (s *site) run(steps program) outcome { return s.process().run(steps) }

// cluster is a hub with some packages, and a site beside it at which they have been installed.
type cluster struct {
	t      *testing.T
	hub    *local.Hub
	writer *site
	sites  int
}

func inCluster(t *testing.T, packages []pkg, f func(c *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, hub: local.NewHub(t)}
		c.writer = c.site("1ms", fabric.Policy{})
		for _, p := range packages {
			p.install(c.writer)
		}
		c.writer.publish()
		f(c)
	})
}

func (c *cluster) site(link string, policy fabric.Policy) *site {
	c.sites++
	return farSite(c.t, c.hub, fmt.Sprint("site", c.sites), link, policy)
}

func (c *cluster) far() *site { return c.site("60ms,1000mbit", fabric.Policy{}) }

// snapshot returns the policy of a portal for a new snapshot.
func (c *cluster) snapshot() (policy fabric.Policy) {
	c.hub.Snapshot(c.t.Context(), "v1", fabric.RootIno)
	for s := range namespace.Snapshots(c.hub.State()) {
		policy = fabric.Policy{SnapshotRoot: fabric.RootIno.In(s.Number), SnapshotTaken: s.Taken}
	}
	c.writer.must(c.hub.Engine().WriteCatalogue(c.t.Context(), policy.SnapshotRoot, policy.SnapshotTaken))
	return policy
}

// check fails unless a start is within the given waits and bytes.
func (c *cluster) check(what string, o outcome, waits int, bytes int64) {
	c.t.Helper()
	c.t.Logf("%s: %v", what, o)
	if o.waits > waits || o.received > bytes {
		c.t.Errorf("%s: want at most %d waits and %.1f MB", what, waits, float64(bytes)/1e6)
	}
}

var (
	torch        = pkg{"torch", 120, 96}
	transformers = pkg{"transformers", 130, 0}
	project      = pkg{"project", 3, 0}
	// These are for the tests that need no more than a few hundred files.
	common, vision, audio = pkg{"common", 20, 0}, pkg{"vision", 21, 0}, pkg{"audio", 22, 0}
)

// linkTime returns how long so many bytes take.
func linkTime(bytes int64, mbits int) time.Duration {
	return time.Duration(bytes) * 8 * time.Microsecond / time.Duration(mbits)
}

func TestAJobThatHasStartedOnceStartsAtANewSiteWithItsFilesOnTheirWay(t *testing.T) {
	testenv.Long(t)
	skipIfShort(t)
	inCluster(t, []pkg{torch, transformers, project}, func(c *cluster) {
		imports := slices.Concat(torch.imports(), transformers.imports())
		policies := map[string]fabric.Policy{"snapshot": c.snapshot()}
		t.Logf("the program reads %.1f MB in %d accesses", float64(imports.bytes())/1e6, len(imports))
		t.Logf("the first run anywhere: %v", c.far().run(imports))
		for _, mbits := range []int{256, 1000} {
			for _, kind := range []string{"live", "snapshot", "NFS", "own modules first"} {
				p, steps := c.site(fmt.Sprintf("60ms,%dmbit", mbits), policies[kind]).process(), imports
				switch kind {
				case "snapshot": // its kernel opens files by itself
					p.mode |= fabric.OpenLazy
				case "NFS":
					p.ctx = context.WithValue(p.ctx, caller.ClientKey{}, new(netip.MustParseAddr("10.0.0.7")))
				case "own modules first":
					steps = slices.Concat(project.imports(), imports)
				}
				o := p.run(steps)
				c.check(fmt.Sprintf("%s at %d Mbit/s", kind, mbits), o, 60, steps.bytes()*13/10)
				if most := time.Duration(len(steps))*thinkTime + linkTime(steps.bytes(), mbits)*3/2 + 2*time.Second; o.took > most {
					t.Errorf("want at most %v", most)
				}
			}
		}
	})
}

// remove removes a tree.
func (s *site) remove(dir fabric.Ino, name string) {
	a, err := s.fs.Lookup(s.t.Context(), dir, name)
	s.must(err)
	kind := fabric.RemoveFile
	if a.Type == fabric.TypeDir {
		kind = fabric.RemoveDir
		for e, err := range s.fs.ReadDir(s.t.Context(), a.Ino, fabric.Pos{}) {
			s.must(err)
			s.remove(a.Ino, e.Name)
		}
	}
	_, err = s.fs.Remove(s.t.Context(), dir, name, kind, fabric.Cond{})
	s.must(err)
}

func (s *site) inoOf(name string) fabric.Ino {
	attrs, err := s.fs.Walk(s.t.Context(), s.fs.Root(), strings.Split(name, "/"))
	s.must(err)
	return attrs[len(attrs)-1].Ino
}

func TestAListOutlastsTheUpgradeOfAPackage(t *testing.T) {
	inCluster(t, []pkg{common, vision}, func(c *cluster) {
		imports := slices.Concat(common.imports(), vision.imports())
		c.writer.run(imports)
		c.writer.remove(c.writer.inoOf("env/site-packages"), common.name)
		common.install(c.writer)
		c.writer.publish()
		c.check("with new inodes and content", c.far().run(imports), 30, imports.bytes()*13/10)
	})
}

func TestTwoJobsMayBeginWithTheSameFiles(t *testing.T) {
	inCluster(t, []pkg{common, vision, audio}, func(c *cluster) {
		jobs := []program{slices.Concat(common.imports(), vision.imports()), slices.Concat(common.imports(), audio.imports())}
		for _, job := range jobs {
			c.writer.run(job)
		}
		for i, job := range jobs {
			c.check(fmt.Sprint("job ", i), c.far().run(job), 45, job.bytes()*11/10+audio.imports().bytes()*11/10)
		}
	})
}

func TestAJobThatGoesAnotherWayWastesABoundedNumberOfBytes(t *testing.T) {
	testenv.Long(t)
	inCluster(t, []pkg{torch, transformers}, func(c *cluster) {
		imports := slices.Concat(torch.imports(), transformers.imports())
		c.far().run(imports)
		s := c.far()
		o := s.run(imports[:40])
		if wasted := s.model(prefetch.StartModel).Wasted; wasted == 0 || wasted > 8<<20+imports[:40].bytes()/4 {
			t.Errorf("%d bytes were wasted, want some, and at most 8 MiB and a quarter of those that were read", wasted)
		}
		c.check("a job that ends early", o, 40, 10<<20+imports[:40].bytes()*5/4)
		c.check("a reader of one file", c.far().run(imports[:1]), 10, 100_000)
	})
}

func TestAHundredNodesStartAtOnce(t *testing.T) {
	testenv.Long(t)
	small := pkg{"small", 8, 0}
	inCluster(t, []pkg{small}, func(c *cluster) {
		imports := small.imports()
		c.writer.run(imports)
		outcomes := make([]outcome, 100)
		var sites []*site
		for i := range outcomes {
			sites = append(sites, newSite(c.t, c.hub.DefaultFar(fmt.Sprint("node", i), 60*time.Millisecond), fabric.Policy{}))
		}
		var all sync.WaitGroup
		for i, s := range sites {
			all.Go(func() { outcomes[i] = s.run(imports) })
		}
		all.Wait()
		c.check("the slowest", slices.MaxFunc(outcomes, func(a, b outcome) int { return a.waits - b.waits }), 20, imports.bytes()*13/10)
	})
}

func TestFrugalModeFetchesATenthMoreAtMost(t *testing.T) {
	testenv.Long(t)
	inCluster(t, nil, func(c *cluster) {
		var imports program
		for n := range 400 {
			imports = append(imports, access{name: common.module(n), len: []int{12_000, 200_000}[n%2]})
			c.writer.put(imports[n].name, nil, imports[n].len)
		}
		c.writer.publish()
		c.writer.run(imports)
		most := imports[:300]
		off := c.site("60ms", fabric.Policy{Prefetch: "off"})
		without := off.run(most)
		t.Logf("without prefetch: %v", without)
		if fetched := off.model(prefetch.StartModel).Fetched; fetched != 0 {
			t.Errorf("the mode off has fetched %d bytes", fetched)
		}
		c.check("frugal", c.site("60ms", fabric.Policy{Prefetch: "frugal"}).run(most), without.waits*3/4, without.received*11/10)
	})
}

func TestANodeFetchesFromAListOnlyWhatItsUserMayRead(t *testing.T) {
	inCluster(t, []pkg{common, vision}, func(c *cluster) {
		c.writer.run(slices.Concat(common.imports(), vision.imports()))
		private := fabric.SetAttr{Set: fabric.SetMode, Mode: 0o700}
		_, err := c.writer.fs.SetAttr(c.t.Context(), c.writer.inoOf("env/site-packages/vision"), private)
		c.writer.must(err)
		c.writer.publish()
		s := c.far()
		s.fs = s.Portal("main").As(fabric.Cred{UID: 1000, GID: 1000})
		c.check("another user", s.run(common.imports()), 30, common.imports().bytes()*12/10)
	})
}

func TestAHubWithoutListsIsLeftAlone(t *testing.T) {
	inCluster(t, []pkg{common}, func(c *cluster) {
		c.writer.run(common.imports())
		c.hub.NoStartLists.Store(true)
		s := c.far()
		if s.run(common.imports()); s.model(prefetch.StartModel).Fetched != 0 {
			t.Error("something was fetched from a list")
		}
	})
}

// The planner needs the first opens of an epoch to find its order.
func TestTheSamplesOfADataSetStayOutOfLists(t *testing.T) {
	inCluster(t, []pkg{common}, func(c *cluster) {
		job := common.imports()
		for _, n := range rand.New(rand.NewPCG(1, 1)).Perm(100) {
			job = append(job, access{name: fmt.Sprintf("images/%d.jpg", n), len: 20_000})
			c.writer.put(job[len(job)-1].name, nil, 20_000)
		}
		c.writer.publish()
		c.writer.run(job)
		s := c.far()
		s.run(job)
		if m, modules := s.model(prefetch.StartModel), common.imports().bytes(); m.Used+m.Late < modules*3/4 || m.Fetched > modules*11/10 {
			t.Errorf("lists have brought %+v, want most of the %d bytes of modules and nothing else", m, modules)
		}
	})
}
