package bench

import (
	"context"
	"errors"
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

	reader := &process{admin: sites[1].Admin}
	var before, after int64
	var link wire.Shape
	var errs [6]error
	before, errs[0] = reader.wan(ctx)
	a.load, errs[1] = v.job.timed("load", library, loaded)
	after, errs[2] = reader.wan(ctx)
	a.warmLoad, errs[3] = v.job.timed("load", library, loaded)
	a.size, errs[4] = sizeBelow(saved)
	link, errs[5] = wire.ParseShape(trainLink)
	a.transfer = 8 * float64(a.size) / float64(link.BitsPerSecond)
	a.fetched = after - before
	return a, errors.Join(errs[:]...)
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
