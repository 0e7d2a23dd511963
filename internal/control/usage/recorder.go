package usage

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/storage/disk"
)

const (
	sampleEvery = 5 * time.Minute
	// fresh is how long a sample serves readers. Each sample asks every spoke node, so readers must not cause many.
	fresh = 2 * time.Second
	// sampleTimeout bounds the wait for a hub without a leader.
	sampleTimeout = 30 * time.Second
	// stopTimeout is how long the last sample may delay a stop.
	stopTimeout = time.Second
)

// Deps are the dependencies of a Recorder.
type Deps struct {
	Dir        disk.Dir
	Namespaces func(context.Context) ([]admin.NamespaceInfo, error)
	Fabric     func(context.Context) (admin.Fabric, error)
	Now        func() time.Time
	Log        *slog.Logger
}

// Recorder samples a hub and stores its history. It is safe for concurrent use.
type Recorder struct {
	deps Deps

	mu      sync.Mutex // held while nodes are asked, so that their counters are added in order
	history *history
}

// Open reads the stored history. If the file is damaged, it is renamed and a new history begins.
func Open(deps Deps) *Recorder {
	r := &Recorder{deps: deps}
	file, err := disk.ReadFile(deps.Dir, fileName)
	if err == nil {
		r.history, err = decode(file)
	}
	if err != nil {
		err = errors.Join(err, deps.Dir.Rename(fileName, fileName+".damaged"))
		deps.Log.Warn("cannot read the usage history; starting a new one", "file", fileName, "err", err)
		r.history = newHistory()
	}
	return r
}

// Run samples and stores the history until ctx ends, and then stores it once more.
func (r *Recorder) Run(ctx context.Context) {
	ticker := time.NewTicker(sampleEvery)
	defer ticker.Stop()
	for ctx.Err() == nil {
		if _, err := r.Report(ctx); err != nil && ctx.Err() == nil {
			r.deps.Log.Warn("cannot sample capacity and traffic", "err", err)
		}
		r.storeOrLog()
		select {
		case <-ticker.C:
		case <-ctx.Done():
			r.sampleAtStop(ctx)
			r.storeOrLog()
		}
	}
}

// Report takes a sample unless the last one is fresh, and returns the history.
func (r *Recorder) Report(ctx context.Context) (admin.UsageHistory, error) {
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	namespaces, err := r.deps.Namespaces(ctx)
	if err != nil {
		return admin.UsageHistory{}, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.deps.Now().Sub(r.history.Sampled).Abs() >= fresh {
		nodes, err := r.deps.Fabric(ctx)
		if err != nil {
			return admin.UsageHistory{}, err
		}
		r.history.add(Sample{Time: r.deps.Now(), Namespaces: namespaces, Nodes: nodes.Spokes})
	}
	return r.history.report(namespaces), nil
}

// sampleAtStop samples the traffic, because a spoke that stops while this node is down cannot report it. It leaves out the
// namespaces, which need a leader.
func (r *Recorder) sampleAtStop(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	r.mu.Lock()
	defer r.mu.Unlock()
	nodes, _ := r.deps.Fabric(ctx) // the next start asks again
	for _, n := range nodes.Spokes {
		r.history.addTraffic(r.deps.Now(), n)
	}
}

// AddLast records the counters with which a spoke node has stopped.
func (r *Recorder) AddLast(n admin.FabricNode) {
	now := r.deps.Now() // n.Up is as of now, and the lock may take a while
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.addTraffic(now, n)
}

func (r *Recorder) storeOrLog() {
	if err := r.store(); err != nil {
		r.deps.Log.Warn("cannot store the usage history; will retry", "err", err)
	}
}

// store writes the totals together with the nodes' counters, so that after a crash no traffic is lost or counted twice.
func (r *Recorder) store() error {
	r.mu.Lock()
	file, err := encode(r.history)
	r.mu.Unlock()
	if err != nil {
		return fmt.Errorf("encode: %w", err)
	}
	return disk.WriteFile(r.deps.Dir, fileName, file)
}
