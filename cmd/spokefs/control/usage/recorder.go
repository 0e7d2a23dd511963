package usage

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/storage/disk"
)

const (
	sampleEvery = 5 * time.Minute
	// fresh is how long a sample serves readers. Each sample asks every spoke node, so readers must not cause many.
	fresh = 2 * time.Second
	// sampleTimeout bounds the wait for a hub without a leader.
	sampleTimeout = 30 * time.Second
	// readerPatience is how long a reader waits for the nodes. The next sample has the traffic of those that are late.
	readerPatience = time.Second
	// openTimeout is how long after its start the recorder samples often, to get the first sizes of its namespaces.
	openTimeout = time.Minute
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

	asking  *semaphore.Weighted // held while nodes are asked, so that their counters are added in order
	mu      sync.Mutex          // guards history
	history *history
}

// Open reads the stored history. If the file is damaged, it is renamed and a new history begins.
func Open(deps Deps) *Recorder {
	r := &Recorder{deps: deps, asking: semaphore.NewWeighted(1)}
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
	for began := r.deps.Now(); ctx.Err() == nil; {
		if _, err := r.sample(ctx, sampleTimeout); err != nil && ctx.Err() == nil {
			r.deps.Log.Warn("cannot sample capacity and traffic", "err", err)
		}
		r.storeOrLog()
		pause := sampleEvery
		if r.lacksFirstSizes() && r.deps.Now().Sub(began) < openTimeout { // growth counts from those
			pause = fresh
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			r.sampleAtStop(ctx)
			r.storeOrLog()
		}
	}
}

func (r *Recorder) lacksFirstSizes() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.history.lacksFirstSizes()
}

func (r *Recorder) lastSample() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.history.Sampled
}

// Report takes a sample unless the last one is fresh, and returns the history.
func (r *Recorder) Report(ctx context.Context) (admin.UsageHistory, error) {
	patience := readerPatience
	if r.lastSample().IsZero() { // there is nothing to show yet
		patience = sampleTimeout
	}
	namespaces, err := r.sample(ctx, patience)
	if err != nil {
		return admin.UsageHistory{}, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.history.report(namespaces), nil
}

// sample adds a sample unless the last one is fresh, or another outlasts patience. It returns the hub's namespaces.
func (r *Recorder) sample(ctx context.Context, patience time.Duration) ([]admin.NamespaceInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	namespaces, err := r.deps.Namespaces(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel = context.WithTimeout(ctx, patience)
	defer cancel()
	if r.asking.Acquire(ctx, 1) != nil {
		return namespaces, nil
	}
	defer r.asking.Release(1)
	if r.deps.Now().Sub(r.lastSample()).Abs() < fresh {
		return namespaces, nil
	}
	nodes, err := r.deps.Fabric(ctx)
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.add(Sample{Time: r.deps.Now(), Namespaces: namespaces, Nodes: nodes.Spokes})
	return namespaces, nil
}

// sampleAtStop samples the traffic, because a spoke that stops while this node is down cannot report it. It leaves out the
// namespaces, which need a leader.
func (r *Recorder) sampleAtStop(ctx context.Context) {
	r.asking.Acquire(context.Background(), 1)
	defer r.asking.Release(1)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	nodes, _ := r.deps.Fabric(ctx) // the next start asks again
	r.addTraffic(r.deps.Now(), nodes.Spokes...)
}

// AddLast records the counters with which a spoke node has stopped.
func (r *Recorder) AddLast(n admin.FabricNode) {
	now := r.deps.Now() // n.Up is as of now, and a sample may take a while
	r.asking.Acquire(context.Background(), 1)
	defer r.asking.Release(1)
	r.addTraffic(now, n)
}

func (r *Recorder) addTraffic(now time.Time, nodes ...admin.FabricNode) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, n := range nodes {
		r.history.addTraffic(now, n)
	}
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
