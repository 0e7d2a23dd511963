package bench

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/testbed"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/internal/retry"
)

// arrival is how a version has reached a site with a pin. Its times are in seconds.
type arrival struct {
	size           int64 // the models have one shard
	saving         float64
	late           float64 // from the save's end until the pin had all of it
	load, warmLoad float64
	transfer       float64 // what the link takes for that size
	fetched        int64   // bytes on the site's link during the first load
}

// withPin saves both versions at one new site, while another has pinned their directory.
func (v *versions) withPin(ctx context.Context, pair versionPair) (a arrival, err error) {
	err = v.withSites(ctx, v.cfg.Binary, trainLink, func(_ *testbed.Hub, sites [2]*testbed.Spoke) error {
		_, err := sites[1].Admin.Warm(ctx, admin.WarmRequest{Portal: testbed.Portal, Path: "/", Pin: true})
		if err != nil {
			return err
		}
		if _, err = v.deliver(ctx, sites, pair.library, pair.earlier); err != nil {
			return err
		}
		a, err = v.deliver(ctx, sites, pair.library, pair.later)
		return err
	})
	v.say("with a pin, %s: %+v", pair.title, a)
	return a, err
}

// deliver saves a version at the first site, waits until the second site's pin has it, and loads it there twice.
func (v *versions) deliver(ctx context.Context, sites [2]*testbed.Spoke, library, version string) (a arrival, err error) {
	if err := v.job.order("hold", filepath.Join(v.models, version)); err != nil {
		return a, err
	}
	saved, loaded := filepath.Join(sites[0].Address, version), filepath.Join(sites[1].Address, version)
	if a.saving, err = v.job.timed("save", library, saved); err != nil {
		return a, err
	}
	ended := time.Now()
	all, err := sizeBelow(sites[0].Address)
	if err != nil {
		return a, err
	}
	if err := awaitPinned(ctx, sites[1].Admin, all); err != nil {
		return a, err
	}
	a.late = time.Since(ended).Seconds()

	if a.size, err = sizeBelow(saved); err != nil {
		return a, err
	}
	link, err := wire.ParseShape(trainLink)
	if err != nil {
		return a, err
	}
	a.transfer = 8 * float64(a.size) / float64(link.BitsPerSecond)
	if a.load, a.fetched, err = v.loadAt(ctx, sites[1], library, loaded); err != nil {
		return a, err
	}
	a.warmLoad, _, err = v.loadAt(ctx, sites[1], library, loaded)
	return a, err
}

// loadAt loads a model from a site's mount, and returns the time and the bytes on that site's link.
func (v *versions) loadAt(ctx context.Context, site *testbed.Spoke, library, dir string) (seconds float64, fetched int64, _ error) {
	reader := &process{admin: site.Admin}
	before, err := reader.wan(ctx)
	if err != nil {
		return 0, 0, err
	}
	if seconds, err = v.job.timed("load", library, dir); err != nil {
		return 0, 0, err
	}
	after, err := reader.wan(ctx)
	return seconds, after - before, err
}

// awaitPinned waits until a node's only pin has so many bytes.
func awaitPinned(ctx context.Context, node *admin.Client, bytes int64) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	for {
		jobs, err := node.WarmJobs(ctx)
		if err != nil {
			return err
		}
		if len(jobs) == 1 && jobs[0].State == admin.WarmDone && jobs[0].DoneBytes == bytes {
			return nil
		}
		if !retry.Sleep(ctx, 50*time.Millisecond) {
			return fmt.Errorf("the pin does not have all %d bytes: %+v", bytes, jobs)
		}
	}
}
