// Package hubnode runs one node of a hub: the system Raft group, a group and a hub.Namespace for each namespace, and
// everything around them.
//
//   - hub.go and namespace.go open and close the node and its namespaces.
//   - rpc.go answers spokes; grant.go and version.go decide which of them may have sessions.
//   - residency*.go keep namespaces from barred spokes and record where they went; diskkey.go hands out disk keys.
//   - members.go and health.go keep the hub's nodes together.
//   - ownership.go, backup.go, restore.go and rollback.go guard the bucket and recover from it.
//   - [Admin] has the operator's commands.
//   - colocated.go connects the spoke that runs in the hub's own process.
//
// Clocks, disks, buckets and the network are passed in through [Deps].
package hubnode

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/consensus"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/internal/site/diskcache"
	"github.com/spokefs/spokefs/internal/traffic/observe"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

// Hub is a hub node: the system group, and a group with its engine per namespace.
type Hub struct {
	cfg         config.Hub
	deps        Deps
	dir         disk.Dir
	unlock      func() error
	stored      *countingBucket // the bucket as stored, possibly encrypted
	bucket      storage.Bucket  // its decrypted view
	ownedBucket *ownedBucket
	cache       *diskcache.Cache // of the bucket; nil if switched off
	slog        *slog.Logger
	self        nodeIdentity
	peers       *peers // nil: the hub has one node
	system      *group
	ca          *identity.CA
	colocated   *colocated
	backups     backupScheduler
	tunnels     tunnels
	verdicts    verdicts
	refresh     func(context.Context) error // of the colocated spoke; see Admin

	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	done   sync.WaitGroup
	failed chan error // why the node must stop; has room for one

	sources sync.Map // import sources: bucket name -> storage.Source

	opening      sync.Mutex              // serializes the opening of namespaces
	cacheStores  map[string]*cache.Store // by namespace; guarded by opening
	removalsSeen atomic.Uint64           // the number of removed namespaces that dropRemoved has dealt with

	mu     sync.Mutex // guards served
	served map[string]*served
}

// Deps are the dependencies of a Hub.
type Deps struct {
	host.Host
	// OpenGroup, if set, replaces Raft and Pebble. name is "system", or "ns-" and a namespace's name.
	OpenGroup func(name string) (Log, State, error)
	// OpenScratch, if set, replaces the garbage collector's scratch space on disk.
	OpenScratch func() Scratch
	// Meter, if set, counts, times and traces the calls of spokes and the requests to the bucket.
	Meter *observe.Meter
}

// Scratch is a temporary key-value store.
type Scratch interface {
	kv.View
	Close() error
}

// Open opens a hub node's data directory and starts its groups. A hub of one node serves its namespaces on return. A
// replicated hub serves them once Listen has been called and a majority of its nodes is up.
func Open(ctx context.Context, cfg config.Hub, deps Deps) (*Hub, error) {
	h := &Hub{
		cfg: cfg, deps: deps, slog: deps.Log, cacheStores: map[string]*cache.Store{},
		served: map[string]*served{}, failed: make(chan error, 1),
	}
	dir, err := deps.Claim(cfg.Data)
	if err != nil {
		return nil, fmt.Errorf("hub: %w", err)
	}
	h.dir, h.unlock, h.backups.hub = dir.Dir, dir.Unlock, h
	h.ctx, h.cancel = context.WithCancel(context.Background())
	if err := h.open(ctx); err != nil {
		h.Close()
		return nil, fmt.Errorf("hub: %w", err)
	}
	return h, nil
}

func (h *Hub) open(ctx context.Context) error {
	var err error
	if err := h.openCache(); err != nil { // first, because it makes room on a full disk
		return err
	}
	if h.self, err = loadIdentity(h.dir, h.cfg.Name, h.deps.Host); err != nil {
		return err
	}
	if err := h.ownBucket(ctx); err != nil {
		return err
	}
	caDir, err := h.dir.Dir("ca")
	if err != nil {
		return err
	}
	if h.ca, err = identity.OpenCA(caDir, h.cfg.Domain); err != nil {
		return err
	}
	h.run("use the bucket", h.watchBucket)
	h.colocated = newColocated(h)
	if h.cfg.Cluster != "" {
		if h.peers, err = openPeers(h.ca, &h.cfg, h.deps.Host); err != nil {
			return err
		}
		h.done.Go(func() { h.peers.mux.Run(h.ctx) })
	}
	dir, err := h.dir.Dir("system")
	if err != nil {
		return err
	}
	if h.system, err = h.openGroup(dir, "system", h.initialVoters(nil), system.Apply); err != nil {
		return err
	}
	h.run("write catalogues", (&cataloguer{h: h}).run)
	if h.peers != nil {
		return nil // reconcileLoop does the rest
	}
	if err := h.system.sync(ctx); err != nil {
		return err
	}
	if err := h.checkVersion(ctx, h.cfg.Name, h.cfg.Versions()); err != nil {
		return err
	}
	return h.serveAll(ctx)
}

// initialVoters returns the voters with which this node may bootstrap a group: the agreed ones if it is among them, or
// itself if it founded the hub. Otherwise it returns none.
func (h *Hub) initialVoters(agreed []system.Member) (first []consensus.Voter) {
	if len(agreed) == 0 && !h.self.Joined {
		addr := consensus.Alone().Addr().String()
		if h.peers != nil {
			addr = h.peers.addr
		}
		return []consensus.Voter{{ID: h.self.ID, Addr: addr}}
	}
	mine := false
	for _, m := range agreed {
		mine = mine || m.ID == h.self.ID
		first = append(first, voter(m))
	}
	if !mine {
		return nil
	}
	return first
}

// clusterID returns the ID under which this hub owns its bucket. The ID is created at the first start.
func (h *Hub) clusterID() (string, error) {
	p, err := disk.ReadFile(h.dir, "cluster")
	if err != nil || len(p) > 0 {
		return string(p), err
	}
	p = []byte(hex.EncodeToString(h.deps.RandomBytes("cluster", 16)))
	return string(p), disk.WriteFile(h.dir, "cluster", p)
}

// fatal ends the process after a failed write of the log or the state. Carrying on could lose committed changes.
func (h *Hub) fatal(err error) {
	h.slog.Error("fatal storage error; stopping the hub node", "err", err)
	panic(err)
}

// groups returns this node's groups by name.
func (h *Hub) groups() map[string]*group {
	h.mu.Lock()
	defer h.mu.Unlock()
	all := map[string]*group{"system": h.system}
	for name, s := range h.served {
		all["ns-"+name] = s.group
	}
	return all
}

func (h *Hub) now() fabric.Time { return fabric.Time(h.deps.Now().UnixNano()) }

// Dir returns the node's data directory.
func (h *Hub) Dir() disk.Dir { return h.dir }

// Name returns the node's name among the hub's nodes.
func (h *Hub) Name() string { return h.cfg.Name }

// Replicated reports whether the hub may have other nodes.
func (h *Hub) Replicated() bool { return h.peers != nil }

// change commits a command in the system group, first raising the cluster version if the command needs that. A command
// with an unknown outcome is retried, unless it redeems a token: all others are idempotent.
func (h *Hub) change(ctx context.Context, op string, c system.Command) (system.Result, error) {
	if err := h.raiseVersion(ctx, c.Needs()); err != nil {
		return system.Result{}, fmt.Errorf("%s: %w", op, err)
	}
	if c.Wall == 0 {
		c.Wall = h.now()
	}
	if c.SetSpoke != nil {
		c.SetSpoke = c.SetSpoke.Plain()
	}
	p, err := h.system.propose(ctx, c.Encode())
	for fabric.CodeOf(err) == fabric.Unknown && c.RedeemToken == nil && ctx.Err() == nil {
		p, err = h.system.propose(ctx, c.Encode())
	}
	if err != nil {
		return system.Result{}, err
	}
	r, err := system.DecodeResult(p)
	if err == nil {
		err = r.Err(op)
	}
	return r, err
}

// view returns the system group's state, including everything committed before the call.
func (h *Hub) view(ctx context.Context) (kv.View, func(), error) {
	if err := h.system.sync(ctx); err != nil {
		return nil, nil, err
	}
	v, done := h.system.state.View()
	return v, done, nil
}

// Pin identifies the hub in its join tokens.
func (h *Hub) Pin() [32]byte { return h.ca.Pin() }

// Close stops all groups and unlocks the data directory.
func (h *Hub) Close() error {
	h.cancel()
	h.done.Wait()
	var mu sync.Mutex // guards errs
	var errs []error
	var closing sync.WaitGroup
	for _, g := range h.groups() { // concurrently, because each first transfers its leadership
		if g == nil {
			continue // it was never opened
		}
		closing.Go(func() {
			err := g.close()
			mu.Lock()
			defer mu.Unlock()
			errs = append(errs, err)
		})
	}
	closing.Wait()
	if h.colocated != nil {
		errs = append(errs, h.colocated.close())
	}
	return errors.Join(append(errs, h.cache.Close(), h.unlock())...)
}

// Listen starts to serve spokes and to cooperate with the hub's other nodes, until Close. It returns the address for
// spokes. Later failures are reported by Failed.
func (h *Hub) Listen() (addr string, err error) {
	l, err := h.deps.Listen(h.cfg.Listen)
	if err != nil {
		return "", err
	}
	h.cfg.Listen = l.Addr().String()
	host, _, err := net.SplitHostPort(cmp.Or(h.cfg.Advertise, h.cfg.Listen))
	if err != nil {
		return "", errors.Join(err, l.Close())
	}
	tls, err := identity.ServerTLS(h.ca, true, host)
	if err != nil {
		return "", errors.Join(err, l.Close())
	}
	s, err := wire.NewServer(wire.Config{
		Speaks: h.cfg.Versions(), Window: int32(h.cfg.Link.Window.Bytes), MaxPuts: h.cfg.Link.Uploads, Meter: h.deps.Meter,
		UploadMemory: h.cfg.Link.UploadMemory.Bytes,
	}, tls, rpcHandler{h})
	if err != nil {
		return "", errors.Join(err, l.Close())
	}
	h.run("serve spokes", func(ctx context.Context) error { return s.Serve(ctx, l) })
	if h.peers != nil {
		h.Reconcile()
		h.run("watch the other nodes", h.watchPeers)
	}
	return h.cfg.Listen, nil
}

// Handler returns what Listen serves to spokes. It and Reconcile replace Listen for a caller that carries the calls
// itself, as the simulation does.
func (h *Hub) Handler() wire.Deps { return rpcHandler{h} }

// Reconcile starts the loop that keeps a node of a replicated hub in line with the system group.
func (h *Hub) Reconcile() { h.run("remain a member of the hub", h.reconcileLoop) }

// run runs a part of the node in the background until Close, and reports its error through Failed.
func (h *Hub) run(what string, part func(ctx context.Context) error) {
	h.done.Go(func() {
		if err := part(h.ctx); err != nil && h.ctx.Err() == nil {
			select {
			case h.failed <- fmt.Errorf("cannot %s: %w", what, err):
			default:
			}
		}
	})
}

// Failed delivers the error that forces the node to stop.
func (h *Hub) Failed() <-chan error { return h.failed }
