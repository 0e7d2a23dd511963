package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
)

const (
	checkpointWriters = 4
	checkpointShard   = 256 << 20 // bytes per writer at scale 1
)

// writes measures checkpoint-write and small-file-load, with a spoke beside the hub.
func (b *bench) writes(ctx context.Context) error {
	figures := []string{checkpointWrite, smallFileLoad}
	return b.withTransfers(ctx, "Checkpoints: four writers with fsync, data in MinIO",
		figures, func(t *transfers, ctx context.Context) error {
			spoke, err := t.spoke(ctx, nil)
			if err != nil {
				return err
			}
			return t.withJuiceFSOnMinIO(ctx, func(juice string) error {
				if err := t.checkpoints(ctx, spoke, juice); err != nil {
					return err
				}
				return errors.Join(t.smallFiles(ctx, spoke, juice), t.resident(spoke, "checkpoints and small files written"))
			})
		})
}

// checkpoints saves checkpoints to each system in turn, and reads ours back at a cold spoke. juice is JuiceFS's mount,
// or "".
func (t *transfers) checkpoints(ctx context.Context, spoke *process, juice string) error {
	local, writeBack := filepath.Join(t.dir, "local"), t.mount(spoke)+"-spoke"
	if err := errors.Join(os.Mkdir(local, 0o755),
		spoke.admin.Mount(ctx, admin.Mount{Portal: writeBackPortal, Dir: writeBack})); err != nil {
		return err
	}
	const disk, juiceFS, ours, oursAtSpoke, cold = 0, 1, 2, 3, 4
	names := []string{"local disk", "JuiceFS", "spokefs", "spokefs, durable=spoke", "spokefs, read back at a cold spoke"}
	runs := make([][]metered, len(names))
	for range rounds {
		var saved []*file
		for i, dir := range []string{local, juice, t.mount(spoke), writeBack} {
			if dir == "" {
				continue
			}
			files := t.payloads(image, checkpointWriters, checkpointShard)
			m, err := t.meter(ctx, spoke, func() (pass, error) { return save(ctx, dir, files) })
			if err != nil {
				return err
			}
			if i >= ours {
				saved = append(saved, filesOf(files)...)
			} else {
				m.spoke, m.hub = 0, 0
			}
			runs[i] = append(runs[i], m)
		}
		m, err := t.readCold(ctx, saved, checkpointWriters)
		if err := errors.Join(err, os.RemoveAll(local), os.Mkdir(local, 0o755)); err != nil {
			return err
		}
		runs[cold] = append(runs[cold], m)
	}
	medians := make([]metered, len(names))
	for i, r := range runs {
		if len(r) > 0 {
			medians[i] = slices.SortedFunc(slices.Values(r), func(a, b metered) int { return int(1e6 * (a.seconds - b.seconds)) })[len(r)/2]
			t.row(names[i], medians[i])
		}
	}
	juiceRate := 0.0
	if juice != "" {
		juiceRate = medians[juiceFS].mb()
	}
	t.report.figure(figure{id: checkpointWrite, what: "a checkpoint of four writers with fsync", conditions: []condition{
		versus("JuiceFS on the same MinIO", medians[ours].mb(), juiceRate, 1),
		{what: "with durable=spoke, against the local disk",
			value: medians[oursAtSpoke].mb() / medians[disk].mb(), unit: "ratio", target: 0.7},
	}})
	return nil
}

// readCold reads and verifies files at a new spoke, which has the given extra settings.
func (t *transfers) readCold(ctx context.Context, files []*file, workers int, settings ...string) (metered, error) {
	n, err := t.spoke(ctx, nil, settings...)
	if err != nil {
		return metered{}, err
	}
	m, err := t.meter(ctx, n, func() (pass, error) { return readAll(ctx, mounted{dir: t.mount(n), size: 1 << 20}, files, workers) })
	return m, errors.Join(err, t.retire(n))
}

// smallFiles measures small-file-load. JuiceFS has stored a file when its close returns.
func (t *transfers) smallFiles(ctx context.Context, spoke *process, juice string) error {
	files := t.data.quarter()
	t.local = filepath.Join(t.dir, "small")
	if err := write(t.local, files); err != nil {
		return err
	}
	load := func(dir string) (float64, error) {
		began := time.Now()
		err := errors.Join(t.copyTo(ctx, dir, files), spoke.settled(ctx))
		return float64(len(files)) / time.Since(began).Seconds(), err
	}
	rates := &table{
		title: fmt.Sprintf("Loading %d small files until they are in MinIO, %d writers", len(files), writers),
		heads: []string{"what", "files/s"},
	}
	t.report.tables = append(t.report.tables, rates)
	ours, err := load(t.mount(spoke))
	if err == nil {
		_, err = t.readCold(ctx, files, readers)
	}
	rates.add("spokefs", number(ours))
	var theirs float64
	if err == nil && juice != "" {
		theirs, err = load(juice)
		rates.add("JuiceFS", number(theirs))
	}
	t.report.figure(figure{id: smallFileLoad, what: "loading small files until they are durable", conditions: []condition{
		versus("JuiceFS on the same MinIO", ours, theirs, 3),
	}})
	return err
}
