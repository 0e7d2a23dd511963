package bench

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/node"
	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode"
	"github.com/spokefs/spokefs/fabric/system"
)

// maxFailovers is how often the leader is killed for leader-failover; less below a tenth of the full scale.
const maxFailovers = 9

// cluster is a hub of three processes, and a spoke in this one that reaches it over the wire.
type cluster struct {
	b     *bench
	world *harness.World
	spoke *spokenode.Remote
}

// voters measures what a hub of three nodes does: create-rate, leader-failover and lost-fsyncs.
func (b *bench) voters(ctx context.Context) (err error) {
	b.say("a hub of three nodes")
	c := &cluster{b: b}
	if c.world, err = harness.NewWorld(b.cfg.Binary, portal); err != nil {
		return err
	}
	if err := os.Remove(c.world.Dir); err != nil {
		return err
	}
	c.world.Dir = filepath.Join(b.dir, "v") // on the disk that is measured
	if err := os.Mkdir(c.world.Dir, 0o755); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.close(ctx)) }()
	p, err := c.open(ctx)
	if err != nil {
		return err
	}
	made, err := b.makes(ctx, p, fabric.CommitHub)
	if err != nil {
		return err
	}
	synced, err := b.makes(ctx, p, fabric.CommitSync)
	if err != nil {
		return err
	}
	b.report.figure(figure{id: createRate,
		what: "creates per second, one group, durable, three voters on this machine", conditions: []condition{
			{what: fmt.Sprintf("over the wire, %d callers, a command each", makers), value: made, unit: "creates/s", target: 8000},
			{what: "the same under W on the directories, an fsync each", value: synced, unit: "creates/s", target: 8000},
			versus("JuiceFS through its mount, on one Redis that syncs each change", made, b.juice.creates, 2),
		}})
	fs := p.As(fabric.Root())
	writers := startFsyncs(ctx, fs)
	defer writers.stop()
	if err := c.failover(ctx, fs, writers); err != nil {
		return err
	}
	return c.survivors(ctx, writers)
}

// makers callers create files at once, in makerDirs directories.
const makers, makerDirs = 64, 16

// makes counts the files that are created in a second, each durable at the hub before its caller goes on: by the
// answer, or under CommitSync by a Sync.
func (b *bench) makes(ctx context.Context, p fabric.Portal, commit fabric.Commit) (perSecond float64, err error) {
	fs := p.As(fabric.Cred{Commit: commit})
	var dirs [makerDirs]fabric.Ino
	for i := range dirs {
		a, _, err := fs.Make(ctx, fs.Root(), fmt.Sprint("d", commit, i), fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o755})
		if err != nil {
			return 0, err
		}
		dirs[i] = a.Ino
	}
	rates := make([]float64, rounds)
	for round := range rates {
		rates[round], err = perSecondOf(ctx, b.cfg.Least, makers, func(ctx context.Context, i int) error {
			a, _, err := fs.Make(ctx, dirs[i%len(dirs)], fmt.Sprint("f", round, i), fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644})
			if err == nil && commit == fabric.CommitSync {
				err = fs.Sync(ctx, a.Ino)
			}
			return err
		})
		if err != nil {
			return 0, err
		}
	}
	return median(rates), nil
}

// survivors measures lost-fsyncs: a new spoke replaces the writing one and reads every acknowledged file.
func (c *cluster) survivors(ctx context.Context, writers *fsyncs) error {
	old := c.spoke
	c.spoke = nil
	if err := old.Close(ctx); err != nil {
		return err
	}
	p, err := c.join(ctx, "fresh")
	if err != nil {
		return err
	}
	lost, err := writers.lost(ctx, p.As(fabric.Root()))
	c.b.report.figure(figure{id: lostFsyncs, what: "acknowledged fsyncs lost", conditions: []condition{
		{what: fmt.Sprintf("of %d during the leader kills, read at a new spoke", len(writers.acked)),
			value: float64(lost), unit: "files", most: true},
	}})
	return err
}

// open starts the nodes and the spoke.
func (c *cluster) open(ctx context.Context) (fabric.Portal, error) {
	if err := c.world.StartHub(ctx, harness.Spec{Cluster: true}); err != nil {
		return nil, err
	}
	for _, name := range []string{"hub-1", "hub-2"} {
		if _, err := c.world.JoinHub(ctx, name); err != nil {
			return nil, err
		}
	}
	return c.join(ctx, "writer")
}

// join makes a new spoke the cluster's.
func (c *cluster) join(ctx context.Context, name string) (fabric.Portal, error) {
	token, err := c.world.Hub.Admin.Token(ctx,
		admin.Join{Spoke: name, Grants: []system.Grant{{Namespace: portal}}, TTL: time.Minute, Uses: 1})
	if err != nil {
		return nil, err
	}
	conf := (&config.Spoke{Data: filepath.Join(c.world.Dir, name)}).WithDefaults()
	if err := spokenode.Join(ctx, conf.Data, token, node.Host(slog.Default())); err != nil {
		return nil, err
	}
	if c.spoke, err = spokenode.OpenRemote(*conf, spokenode.Deps{Host: node.Host(slog.New(slog.DiscardHandler))}); err != nil {
		return nil, err
	}
	if err := c.spoke.Refresh(ctx); err != nil {
		return nil, err
	}
	p, err := c.spoke.Site.Portal(portal)
	if err != nil {
		return nil, err
	}
	_, _, err = c.world.Leader(ctx)
	return p, err
}

// failover kills the leader again and again, and times the first operation that begins after.
func (c *cluster) failover(ctx context.Context, fs fabric.FS, writers *fsyncs) error {
	failovers := min(max(int(c.b.cfg.Scale*10*maxFailovers), 1), maxFailovers)
	c.b.say("its leader is killed %d times", failovers)
	var waits []float64
	failed := 0
	for i := range failovers {
		leader, _, err := c.world.Leader(ctx)
		if err != nil {
			return err
		}
		leader.Signal(syscall.SIGKILL)
		began := time.Now()
		if _, _, err := fs.Make(ctx, fs.Root(), "after-"+strconv.Itoa(i), fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644}); err != nil {
			failed++
		}
		waits = append(waits, time.Since(began).Seconds())
		leader.Kill()
		if err := leader.Start(ctx); err != nil {
			return err
		}
	}
	if _, _, err := c.world.Leader(ctx); err != nil {
		return err
	}
	writers.stop()
	slices.Sort(waits)
	c.b.report.figure(figure{id: leaderFailover,
		what: "the hub's leader killed: the first operation after, a create", conditions: []condition{
			{what: fmt.Sprintf("median of %d", failovers), value: waits[len(waits)/2], unit: "s", target: 3, most: true},
			{what: "the longest", value: waits[len(waits)-1], unit: "s", target: 5, most: true},
			{what: "operations that failed, including the concurrent fsync writers",
				value: float64(failed + writers.failed), unit: "errors", target: 0, most: true},
		}})
	return nil
}

// close stops all of it.
func (c *cluster) close(ctx context.Context) error {
	var errs []error
	if c.spoke != nil {
		errs = append(errs, c.spoke.Close(ctx))
	}
	for _, n := range c.world.Hubs() {
		if n != nil {
			n.Kill() // the last ones would wait for a majority
		}
	}
	return errors.Join(errs...)
}
