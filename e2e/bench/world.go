package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

// Config says what to measure.
type Config struct {
	Binary string        // spokefs
	Dir    string        // where everything is kept while it runs, on the file system compared with; empty: a temporary folder
	Scale  float64       // of the data set: 1 is 20,000 files and 2 GiB of shards
	Mbit   int64         // of the link, per second
	Least  time.Duration // how long a rate is measured
	Spokes int           // cold ones whose first bytes are timed, at most 5
	Keep   bool          // leave the folder
	Log    io.Writer     // what is under way
	// Steps are of "in", "juicefs", "voters", "near", "far", "write", "cloud", "weights", "overflow", "tar", "link", "memory",
	// "unpack", "cost", "everyday". Empty means all of these.
	// "bytes", "headline", "copying", "start", "versions" and "cpu" run only if they are named.
	Steps []string
	Peers bool // compare with other servers where they are installed
	// GoNFS is a program "gonfs ADDR DIR", a go-nfs server to compare with; empty: none.
	GoNFS string
	// Baseline is the spokefs of an earlier release; empty: none.
	Baseline string
	// Paths are what the step "cpu" measures, and Turns how often. Empty means all paths that have a target.
	// Paths also chooses the clients of the steps "copying" and "start".
	Paths []string
	Turns int
	// Loader is the command for deploy/python/benchmarks/loaders.py, which ends with that file's absolute path.
	// The steps "headline" and "copying" run it and the scripts beside it. Chart is the file that they draw.
	Loader []string
	Chart  string

	trees  []string // the versions of a directory that the step "bytes" sends, oldest first
	links  []int    // of the steps "copying" and "start", in Mbit/s; empty: their own
	models string   // where the step "versions" keeps its models; empty: they are trained for each run
	tls    bool     // MinIO has TLS
	page   string   // the Markdown file that gets the results; empty: none

	// plainStore leaves out the relay that makes MinIO as slow as S3. The step "cpu" never has it, and "cloud" decides for itself.
	plainStore bool
}

// portal is the name of the namespace, portal and bucket.
const portal = "bench"

// The conditions that several steps share.
const (
	trainLink  = "60ms,256mbit"
	realLink   = "60ms,2gbit" // for a job at the rate of a real accelerator
	trainCache = 0.3          // of the data set
)

// bench is one run.
type bench struct {
	cfg       Config
	dir       string // short: sockets are in it
	local     string // the data set on the local file system
	data      *data
	report    *Report
	home, far *site
	link      *link
	unlinked  error // why there is no link
	hub       *process
	key       system.Key
	all       []*process // to stop, the last first
	spokes    int
	unlimited bool        // new spokes have the default memory, and not spokeMiB
	allocs    float64     // of cached-read, below the front ends
	peaks     []condition // of spoke-memory

	rcloneMB, rcloneFiles float64 // per second, as for warm-fuse-read and warm-small-files; 0: there is none
	juice                 juiceRates
}

// ownHub lists the steps that start their own hub.
var ownHub = []string{
	"cost", "voters", "write", "cloud", "weights", "overflow", "link", "everyday",
	"bytes", "headline", "copying", "start", "versions", "cpu",
}

// Run measures everything and leaves nothing behind.
func Run(ctx context.Context, cfg Config) (r *Report, err error) {
	dir, err := os.MkdirTemp(cfg.Dir, "sfb")
	if err != nil {
		return nil, err
	}
	b := &bench{cfg: cfg, dir: dir, local: filepath.Join(dir, "disk", "local"), report: &Report{}}
	defer func() { err = errors.Join(err, b.close()) }()
	b.data = newData(cfg.Scale, 1)
	b.report.machine = machine(dir)
	b.report.data = fmt.Sprintf("Data: %d files of %.1f MB in folders, %d shards of %.0f MiB; scale %s.",
		len(b.data.small), float64(bytesOf(refs(b.data.small)))/1e6,
		len(b.data.shards), float64(b.data.shards[0].size)/(1<<20), number(cfg.Scale))
	if len(cfg.Steps) == 0 || slices.ContainsFunc(cfg.Steps, func(s string) bool { return !slices.Contains(ownHub, s) }) {
		if err := b.prepare(ctx); err != nil {
			return nil, err
		}
	}
	for _, s := range []struct {
		name string
		run  func(context.Context) error
	}{
		{"in", b.inProcess}, {"juicefs", b.juiceFS}, {"voters", b.voters}, {"near", b.nearby},
		{"far", b.distant}, {"write", b.writes}, {"cloud", b.cloud}, {"weights", b.weights}, {"overflow", b.overflow},
		{"tar", b.tarCalls}, {"link", b.longLink}, {"everyday", b.everyday},
		{"memory", b.memory}, {"unpack", b.unpack}, {"cost", b.cost},
	} {
		if len(cfg.Steps) > 0 && !slices.Contains(cfg.Steps, s.name) {
			continue
		}
		if err := s.run(ctx); err != nil {
			return nil, err
		}
	}
	if slices.Contains(cfg.Steps, "bytes") {
		if err := b.wanBytes(ctx); err != nil {
			return nil, err
		}
	}
	if slices.Contains(cfg.Steps, "headline") {
		if err := b.headline(ctx); err != nil {
			return nil, err
		}
	}
	if slices.Contains(cfg.Steps, "copying") {
		if err := b.copying(ctx); err != nil {
			return nil, err
		}
	}
	if slices.Contains(cfg.Steps, "start") {
		if err := b.coldStarts(ctx); err != nil {
			return nil, err
		}
	}
	if slices.Contains(cfg.Steps, "versions") {
		if err := b.versions(ctx); err != nil {
			return nil, err
		}
	}
	if slices.Contains(cfg.Steps, "cpu") {
		b.cfg.plainStore = true
		return b.report, b.byteCosts(ctx)
	}
	return b.report, nil
}

// prepare writes the data set, and starts a hub that has it.
func (b *bench) prepare(ctx context.Context) error {
	all := b.data.all()
	b.say("writing %d files, %.2f GB", len(all), float64(bytesOf(all))/1e9)
	if err := write(b.local, all); err != nil {
		return err
	}
	if err := b.sites(); err != nil {
		return err
	}
	return b.startHub(ctx)
}

func (b *bench) say(format string, args ...any) {
	fmt.Fprintf(b.cfg.Log, time.Now().Format("15:04:05 ")+format+"\n", args...)
}

// sites makes the namespaces and the link between them, if this machine can.
func (b *bench) sites() (err error) {
	if b.unlinked = linkable(); b.unlinked != nil {
		b.say("%v: everything runs in the machine's own network", b.unlinked)
		return nil
	}
	if b.home, err = newSite(1); err != nil {
		return err
	}
	if b.far, err = newSite(2); err != nil {
		return err
	}
	b.link, err = connect(b.home, b.far)
	return err
}

// startHub starts the hub with the spoke beside it, and loads the data set there.
func (b *bench) startHub(ctx context.Context) error {
	listen := "127.0.0.1:0"
	if b.home != nil {
		listen = b.home.Addr + ":7070"
	}
	hub, err := run(ctx, b.cfg.Binary, b.dir, "hub", b.home, fmt.Sprintf("[hub]\ndata = %q\nlisten = %q\n[spoke]\ndata = %q\n",
		filepath.Join(b.dir, "hub"), listen, filepath.Join(b.dir, "home")), "hub")
	if err != nil {
		return err
	}
	b.hub = hub
	b.all = append(b.all, hub)
	b.key = system.Key{Access: "BENCHBENCH", Secret: "benchbenchbenchbench"}
	if err := hub.admin.CreateNamespace(ctx, portal); err != nil {
		return err
	}
	if err := hub.admin.SetPortal(ctx, system.Portal{Name: portal, Namespace: portal, Path: "/", NoRootSquash: true}); err != nil {
		return err
	}
	if err := hub.admin.SetKey(ctx, b.key); err != nil {
		return err
	}
	if err := hub.admin.Mount(ctx, admin.Mount{Portal: portal, Dir: b.mount(hub)}); err != nil {
		return err
	}
	all := b.data.all()
	b.say("loading at the hub")
	took, err := b.load(ctx, all)
	if err != nil {
		return err
	}
	t := &table{title: "Loading", heads: []string{"what", "seconds", "files/s", "MB/s"}}
	t.add(fmt.Sprintf("FUSE at the hub, %d writers, until all is durable", writers),
		number(took), number(float64(len(all))/took), number(float64(bytesOf(all))/1e6/took))
	b.report.tables = append(b.report.tables, t)
	return nil
}

// mount is where a node's portal is mounted.
func (b *bench) mount(n *process) string { return filepath.Join(b.dir, n.name+"-mnt") }

// writers is how many write at once.
const writers = 16

// load copies files to the mount at the hub and waits until all is published.
func (b *bench) load(ctx context.Context, files []*file) (seconds float64, err error) {
	began := time.Now()
	if err = b.copyTo(ctx, b.mount(b.hub), files); err == nil {
		err = b.hub.settled(ctx)
	}
	return time.Since(began).Seconds(), err
}

// copyTo copies files of the data set below a folder.
func (b *bench) copyTo(ctx context.Context, to string, files []*file) error {
	return each(ctx, writers, len(files), func(_ context.Context, _, i int) error {
		name := filepath.FromSlash(files[i].path)
		if err := os.MkdirAll(filepath.Dir(filepath.Join(to, name)), 0o755); err != nil {
			return err
		}
		return copyFile(filepath.Join(to, name), filepath.Join(b.local, name))
	})
}

func copyFile(to, from string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.Create(to)
	if err != nil {
		return err
	}
	_, err = io.CopyBuffer(struct{ io.Writer }{out}, in, make([]byte, 1<<20))
	return errors.Join(err, out.Close())
}

// spoke joins a new, cold spoke at a site, and mounts its portal. settings are further lines of its [spoke] table.
func (b *bench) spoke(ctx context.Context, at *site, settings ...string) (*process, error) {
	return b.spokeWithGrant(ctx, at, system.Grant{Namespace: portal}, settings...)
}

func (b *bench) spokeWithGrant(ctx context.Context, at *site, grant system.Grant, settings ...string) (*process, error) {
	b.spokes++
	name := fmt.Sprintf("sp%d", b.spokes)
	data := filepath.Join(b.dir, name)
	token, err := b.hub.admin.Token(ctx, admin.Join{Spoke: name, Grants: []system.Grant{grant}, TTL: time.Minute, Uses: 1})
	if err != nil {
		return nil, err
	}
	join, err := b.start(name+"-join", at, nil, b.cfg.Binary, "spoke", "join", token, "--data", data)
	if err != nil {
		return nil, err
	}
	if err := join.Wait(); err != nil {
		return nil, join.Explain(fmt.Errorf("join: %w", err))
	}
	if !b.unlimited {
		settings = append([]string{fmt.Sprintf("memory = \"%dMiB\"", spokeMiB)}, settings...)
	}
	n, err := run(ctx, b.cfg.Binary, b.dir, name, at,
		fmt.Sprintf("[spoke]\ndata = %q\n%s\n[spoke.nfs]\nlisten = \"127.0.0.1:0\"\n"+
			"[spoke.s3]\nlisten = \"127.0.0.1:0\"\n", data, strings.Join(settings, "\n")), "spoke", "run")
	if err != nil {
		return nil, err
	}
	b.all = append(b.all, n)
	return n, n.admin.Mount(ctx, admin.Mount{Portal: portal, Dir: b.mount(n)})
}

// retire stops a node and removes its data.
func (b *bench) retire(n *process) error {
	for i, x := range b.all {
		if x == n {
			b.all = append(b.all[:i], b.all[i+1:]...)
		}
	}
	return errors.Join(n.stop(), os.RemoveAll(n.data))
}

// stopAll stops the nodes, the last one first.
func (b *bench) stopAll() (err error) {
	for _, n := range slices.Backward(b.all) {
		err = errors.Join(err, n.stop())
	}
	b.all = nil
	return err
}

// close stops what runs and removes the folder.
func (b *bench) close() error {
	errs := []error{b.stopAll()}
	if b.link != nil {
		errs = append(errs, b.link.close())
	}
	errs = append(errs, b.home.close(), b.far.close())
	if b.cfg.Keep {
		b.say("left in %s", b.dir)
		return errors.Join(errs...)
	}
	return errors.Join(append(errs, os.RemoveAll(b.dir))...)
}
