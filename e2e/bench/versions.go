package bench

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/testbed"
)

// versionPair is two versions of a model that weights.py has trained, and the library that saves them.
type versionPair struct {
	title          string
	earlier, later string
	library        string
	target         float64 // of the later one's size, in each direction
}

const savePretrained = "save_pretrained"

var (
	smallPairs = []versionPair{
		{"rate 1e-6, one step", "small-rl-0", "small-rl-1", savePretrained, 0.03},
		{"the same with torch.save", "small-rl-0", "small-rl-1", "torch.save", 0.03},
		{"the same with torch.distributed.checkpoint", "small-rl-0", "small-rl-1", "dcp", 0.03},
		{"rate 2e-5, one step", "small-tuned-0", "small-tuned-1", savePretrained, 0.13},
		{"rate 2e-5, 100 steps", "small-tuned-1", "small-tuned-101", savePretrained, 0.45},
	}
	largePair     = versionPair{"large, rate 1e-6, one step", "large-rl-0", "large-rl-1", savePretrained, 0.03}
	unrelatedPair = versionPair{"large, unrelated", "large-rl-0", "large-unrelated", savePretrained, 0}
	largePairs    = []versionPair{largePair, unrelatedPair}
)

// publication is what it has cost to save the later version at one site and to load it at another.
type publication struct {
	size     int64
	seconds  float64
	saving   float64    // the seconds until the save returned
	up, down int64      // all bytes on each site's link
	cpu      [3]float64 // seconds of the writer's spoke, the hub and the reader's spoke
	gets     int64      // of the bucket
}

// versions is one run of the step "versions".
type versions struct {
	*bench
	job    *modelJob
	models string // has a directory for each version

	ours, baseline map[versionPair]publication
	besideHub      publication            // of largePair, with both spokes beside the hub
	copies         map[string]publication // of largePair, by tool
	pinned         map[versionPair]arrival
}

func (b *bench) versions(ctx context.Context) (err error) {
	if os.Getenv("SPOKEFS_MINIO") == "" || b.cfg.Baseline == "" {
		return errors.New("the step versions needs SPOKEFS_MINIO and -baseline")
	}
	v := &versions{
		bench: b, models: b.cfg.models, ours: map[versionPair]publication{}, baseline: map[versionPair]publication{},
		copies: map[string]publication{}, pinned: map[versionPair]arrival{},
	}
	if err := v.train(ctx); err != nil {
		return err
	}
	if v.job, err = v.startJob(ctx); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, v.job.stop()) }()
	for _, pair := range slices.Concat(smallPairs, largePairs) {
		if v.ours[pair], err = v.withSpokes(ctx, b.cfg.Binary, trainLink, pair); err != nil {
			return fmt.Errorf("%s: %w", pair.title, err)
		}
	}
	for _, pair := range largePairs {
		if v.pinned[pair], err = v.withPin(ctx, pair); err != nil {
			return fmt.Errorf("%s, with a pin: %w", pair.title, err)
		}
		if v.baseline[pair], err = v.withSpokes(ctx, b.cfg.Baseline, trainLink, pair); err != nil {
			return fmt.Errorf("%s, with the earlier release: %w", pair.title, err)
		}
	}
	if v.besideHub, err = v.withSpokes(ctx, b.cfg.Binary, "", largePair); err != nil {
		return fmt.Errorf("%s, without a link: %w", largePair.title, err)
	}
	if b.cfg.Peers {
		if err := v.copyWithTools(ctx); err != nil {
			return err
		}
	}
	return v.present()
}

// script returns the command for weights.py.
func (v *versions) script(args ...string) []string {
	last := len(v.cfg.Loader) - 1
	return slices.Concat(v.cfg.Loader[:last], []string{filepath.Join(filepath.Dir(v.cfg.Loader[last]), "weights.py")}, args)
}

// train trains the models, unless an earlier run has left them.
func (v *versions) train(ctx context.Context) error {
	if v.models == "" {
		v.models = filepath.Join(v.dir, "models")
	}
	if _, err := os.Stat(filepath.Join(v.models, largePair.later)); err == nil {
		return nil
	}
	v.say("training the models")
	out, err := groupCommand(ctx, v.script("train", v.models, fmt.Sprint("--scale=", v.cfg.Scale))...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("weights.py train: %w: %s", err, out)
	}
	return nil
}

// withSpokes publishes both versions from one new site to another. An empty link puts both beside the hub.
func (v *versions) withSpokes(ctx context.Context, binary, link string, pair versionPair) (p publication, err error) {
	err = v.withSites(ctx, binary, link, func(hub *testbed.Hub, sites [2]*testbed.Spoke) (err error) {
		for _, version := range []string{pair.earlier, pair.later} {
			if p, err = v.publish(ctx, hub, sites, pair.library, version); err != nil {
				return err
			}
		}
		return nil
	})
	v.say("%s, %s: %+v", filepath.Base(binary), pair.title, p)
	return p, err
}

// withSites runs work with a new hub and two new sites.
func (v *versions) withSites(ctx context.Context, binary, link string, work func(*testbed.Hub, [2]*testbed.Spoke) error) error {
	return v.withRelease(ctx, binary, func(r *release) (err error) {
		var sites [2]*testbed.Spoke
		for i := range sites {
			if sites[i], err = r.bed.StartSpoke(ctx, testbed.SpokeConfig{Link: link, Protocol: "fuse"}); err != nil {
				return err
			}
			defer func() { err = errors.Join(err, sites[i].Stop()) }()
		}
		return work(r.bed, sites)
	})
}

// publish saves a version at the first site, and loads it at the second.
func (v *versions) publish(ctx context.Context, hub *testbed.Hub, sites [2]*testbed.Spoke, library, version string) (publication, error) {
	if err := v.job.order("hold", filepath.Join(v.models, version)); err != nil {
		return publication{}, err
	}
	unix.Sync()
	before, err := costsSoFar(ctx, hub, sites)
	if err != nil {
		return publication{}, err
	}
	saved, loaded := filepath.Join(sites[0].Address, version), filepath.Join(sites[1].Address, version)
	saving, err := v.job.timed("save", library, saved)
	if err != nil {
		return publication{}, err
	}
	loading, err := v.job.timed("load", library, loaded)
	if err != nil {
		return publication{}, err
	}
	p, err := costsSoFar(ctx, hub, sites)
	p.seconds = saving + loading
	p.saving = saving
	p.up -= before.up
	p.down -= before.down
	p.gets -= before.gets
	for i := range p.cpu {
		p.cpu[i] -= before.cpu[i]
	}
	var sizeErr error
	p.size, sizeErr = sizeBelow(saved)
	return p, errors.Join(err, sizeErr)
}

func costsSoFar(ctx context.Context, hub *testbed.Hub, sites [2]*testbed.Spoke) (p publication, _ error) {
	var errs [6]error
	p.up, errs[0] = (&process{admin: sites[0].Admin}).wan(ctx)
	p.down, errs[1] = (&process{admin: sites[1].Admin}).wan(ctx)
	for i, pid := range []int{sites[0].PID(), hub.PID(), sites[1].PID()} {
		p.cpu[i], errs[2+i] = cpuOf(pid)
	}
	status, err := hub.Admin.Status(ctx)
	p.gets, errs[5] = status.Bucket.Gets, err
	return p, errors.Join(errs[:]...)
}

func sizeBelow(dir string) (size int64, _ error) {
	err := filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode().IsRegular() {
			size += info.Size()
		}
		return err
	})
	return size, err
}
