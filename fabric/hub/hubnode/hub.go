// Package hubnode runs one node of a hub: the system Raft group, a group and a hub.Namespace for each namespace, and
// everything around them.
//
//   - The packages raftgroup, systemgroup and serving below internal have the state that all parts share.
//   - hub.go connects, opens and closes the parts that [Hub] lists; namespace.go starts and stops namespaces.
//   - jobs.go lists the leader's background jobs.
//   - rpc.go answers spokes; grant.go decides which of them may have sessions.
//   - diskkey.go hands out disk keys.
//   - members.go and health.go keep the hub's nodes together.
//   - rollback.go finds out from spokes that the hub has gone back in time.
//   - backup.go connects the packages backups and restore below internal; residency.go, shipping.go, standby.go and
//     exports.go connect those of their names.
//   - admin.go collects the operator's commands. Each group that [Admin] embeds is a package below internal.
//   - colocated.go connects the spoke that runs in the hub's own process.
//
// Clocks, disks, buckets and the network are passed in through [Deps].
package hubnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/accounts"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/allotment"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/backups"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/imports"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/jobs"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/raftgroup"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/residency"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/restore"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/shipping"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/systemgroup"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/upgrade"
	"github.com/spokefs/spokefs/fabric/hub/state"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/observe"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/fabric/wire/congestion"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/pack"
)

// Hub is a hub node: the system group, and a group with its engine per namespace. It opens and closes the parts below,
// which own the state and the locks. Each part refers only to earlier ones, apart from the callbacks that newHub and
// openShipping pass.
type Hub struct {
	*env
	unlock       func() error // releases the data directory
	releaseClaim func()       // nil unless claimBucket has left a claim

	life        *lifetime
	ca          *identity.CA
	recoveryKey *recoveryKeyFile
	bucket      *hubBucket
	keys        *keyChecker
	cache       *bucketCache
	sources     *imports.Sources
	system      *systemgroup.Group
	namespaces  *serving.Set
	cluster     *membership
	shipping    *shipping.Service
	rollback    *backups.Guard
	restores    *restore.Log
	residency   *residency.Guard
	audit       *accessAudit
	allotter    *allotment.Allotter
	opener      *namespaceOpener
	backups     *backups.Scheduler
	raiser      *upgrade.Raiser
	colocated   *colocated

	// The exported methods of these parts are the Hub's.
	directory
	authenticator
	nodeLinks
}

// The aliases keep these fields of Hub unexported.
type (
	directory     = accounts.Directory
	authenticator = accounts.Authenticator
)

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
	dir, err := deps.Claim(cfg.Data)
	if err != nil {
		return nil, fmt.Errorf("hub: %w", err)
	}
	h := newHub(&env{cfg: cfg, deps: deps, dir: dir.Dir, lockID: dir.LockID, slog: deps.Log}, dir)
	if err := h.open(ctx); err != nil {
		if h.Replaced() {
			h.shipping.SaveLostChanges(ctx)
		}
		h.Close()
		return nil, fmt.Errorf("hub: %w", err)
	}
	return h, nil
}

// newHub connects the parts of a node, without any I/O.
func newHub(e *env, dir host.DataDir) *Hub {
	h := &Hub{env: e, unlock: dir.Unlock}
	h.shares = hubShares(e.cfg.Link, e.deps.Memory)
	h.packMemory, h.stateCache = pack.NewMemory(h.shares), state.NewSharedCache(h.shares.State)
	h.jobs = jobs.NewRunner(e.deps.Boot, e.slog)
	h.life = &lifetime{failed: make(chan error, 1)}
	h.life.ctx, h.life.cancel = context.WithCancel(context.Background())
	h.bucket = &hubBucket{env: e}
	h.keys = &keyChecker{env: e, bucket: h.bucket}
	h.cache = &bucketCache{env: e, stores: map[string]*cache.Store{}}
	h.recoveryKey = &recoveryKeyFile{env: e}
	h.sources = e.newSources(h.life.ctx)
	h.system = systemgroup.New(&e.cfg, e.deps.Host, dir.Mark)
	h.namespaces = serving.NewSet(h.system, e.cfg.Cluster != "", func(ctx context.Context) error { return h.opener.serveAll(ctx) })
	h.cluster = &membership{env: e, system: h.system, namespaces: h.namespaces}
	h.shipping = shipping.New(&e.cfg, e.dir, e.deps.Host, e.jobs)
	backupNode := &backups.Node{
		Config: e.cfg.Backup, Host: e.deps.Host, Dir: e.dir, Jobs: e.jobs, Bucket: &h.bucket.Layers, System: h.system,
		Namespaces: h.namespaces,
	}
	h.rollback = backups.NewGuard(backupNode)
	h.restores = &restore.Log{Life: h.life.ctx, Host: e.deps.Host, System: h.system, Bucket: &h.bucket.Layers, Shipping: h.shipping}
	h.residency = residency.NewGuard(residency.Deps{System: h.system, CopyToBucket: h.restores.RecordAccessChange, Slog: e.slog})
	h.audit = &accessAudit{env: e, bucket: h.bucket, namespaces: h.namespaces}
	h.allotter = allotment.New(h.system, h.namespaces)
	h.opener = &namespaceOpener{
		env: e, life: h.life, bucket: h.bucket, cache: h.cache, sources: h.sources, system: h.system,
		cluster: h.cluster, namespaces: h.namespaces, restores: h.restores, residency: h.residency,
		audit: h.audit, allotter: h.allotter, shipping: h.shipping, rollback: h.rollback, cataloguing: make(chan struct{}, 1),
	}
	h.backups = backups.NewScheduler(backupNode, h.rollback)
	h.raiser = upgrade.NewRaiser(upgrade.Node{
		To: e.cfg.Versions().Max, Host: e.deps.Host, Dir: dir, Bucket: &h.bucket.Layers, System: h.system, Namespaces: h.namespaces,
		Shipping: h.shipping,
	})
	h.directory = accounts.NewDirectory(h.system)
	h.authenticator = accounts.NewAuthenticator(h.system, e.deps.Now)
	h.nodeLinks = nodeLinks{env: e, system: h.system, cluster: h.cluster, residency: h.residency, namespaces: h.namespaces}
	return h
}

// open opens the parts in the order in which they need each other. After an error, Close releases what was opened.
func (h *Hub) open(ctx context.Context) error {
	_, err := h.dir.Stat(datadir.StandbyFile)
	if err == nil {
		return fmt.Errorf("%s is the data directory of a standby, which has not been promoted", h.cfg.Data)
	}
	if err := h.cache.open(); err != nil { // first, because it makes room on a full disk
		return err
	}
	h.life.done.Go(func() { h.space.Run(h.life.ctx, h.dir, h.slog) })
	if h.cluster.self, err = loadIdentity(h.dir, h.cfg.Name, h.deps.Host); err != nil {
		return err
	}
	h.system.Self = h.cluster.self.ID
	if err := h.bucket.open(ctx, h.cluster.self.Joined); err != nil {
		return err
	}
	if err := h.claimBucket(ctx); err != nil { // before this process answers through the bucket itself
		return err
	}
	caDir, err := h.dir.Dir(datadir.AuthorityDir)
	if err != nil {
		return err
	}
	if h.ca, err = identity.OpenCA(caDir, h.cfg.Domain); err != nil {
		return err
	}
	h.system.Vault = h.ca.Vault()
	_ = h.recoveryKey.keep(h.ca) // the status tries again, and reports a failure
	h.life.run("use the bucket", func(ctx context.Context) error { return h.bucket.Owned.Watch(ctx, h.jobs) })
	h.life.done.Go(func() { h.keys.watch(h.life.ctx) })
	h.colocated = &colocated{
		env: h.env, ca: h.ca, system: h.system, cluster: h.cluster, namespaces: h.namespaces, audit: h.audit,
		node: system.HomeSpoke + "/" + h.cfg.Name,
	}
	if h.cfg.Cluster != "" {
		if h.cluster.peers, err = openPeers(h.ca, &h.cfg, h.deps.Host); err != nil {
			return err
		}
		h.life.done.Go(func() { h.cluster.peers.mux.Run(h.life.ctx) })
	}
	dir, err := h.dir.Dir("system")
	if err != nil {
		return err
	}
	if h.system.Group, err = h.cluster.openGroup(dir, "system", h.cluster.initialVoters(nil), h.system.Apply); err != nil {
		return err
	}
	h.system.Names = raftgroup.Names{Stream: replica.System, Dir: "system"}
	if err := h.checkUnique(ctx); err != nil {
		return err
	}
	if err := h.openShipping(ctx); err != nil {
		return err
	}
	if h.cluster.peers != nil {
		return nil // reconcileLoop does the rest
	}
	if err := h.system.Sync(ctx); err != nil {
		return err
	}
	if err := h.shipping.Fence.CheckSeal(); err != nil {
		return err
	}
	if err := h.system.CheckVersion(ctx, h.cfg.Name, systemgroup.MemberVersions(&h.cfg)); err != nil {
		return err
	}
	return h.opener.serveAll(ctx)
}

// Dir returns the node's data directory.
func (h *Hub) Dir() disk.Dir { return h.dir }

// Name returns the node's name among the hub's nodes.
func (h *Hub) Name() string { return h.cfg.Name }

// Replicated reports whether the hub may have other nodes.
func (h *Hub) Replicated() bool { return h.cluster.peers != nil }

// Pin identifies the hub in its join tokens.
func (h *Hub) Pin() [32]byte { return h.ca.Pin() }

// Close stops all groups and unlocks the data directory.
func (h *Hub) Close() error {
	h.life.cancel()
	h.life.done.Wait()
	var mu sync.Mutex // guards errs
	var errs []error
	var closing sync.WaitGroup
	for _, g := range h.cluster.groups() { // concurrently, because each first transfers its leadership
		if g == nil {
			continue // it was never opened
		}
		closing.Go(func() {
			err := g.Close()
			mu.Lock()
			defer mu.Unlock()
			errs = append(errs, err)
		})
	}
	closing.Wait()
	if h.colocated != nil {
		errs = append(errs, h.colocated.close())
	}
	if h.releaseClaim != nil {
		h.releaseClaim()
	}
	return errors.Join(append(errs, h.cache.disks.Close(), h.unlock())...)
}

// Listen starts to serve spokes and to cooperate with the hub's other nodes, until Close. It returns the address for
// spokes. Later failures are reported by Failed.
func (h *Hub) Listen() (addr string, err error) {
	l, err := h.deps.Listen(h.cfg.Listen)
	if err != nil {
		return "", err
	}
	congestion.New(h.cfg.Link.CongestionControl, h.deps.Log).SetListener(l)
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
		Speaks: h.cfg.Versions(), Window: int32(h.cfg.Link.Window.Bytes), Meter: h.deps.Meter, CPUFull: h.deps.CPUFull,
		UploadMemory: h.shares.Uploads, SessionMemory: sessionMemory(h.cfg.Link),
	}, tls, rpcHandler{h})
	if err != nil {
		return "", errors.Join(err, l.Close())
	}
	h.life.run("serve spokes", func(ctx context.Context) error { return s.Serve(ctx, l) })
	h.life.done.Go(func() { h.shipping.Run(h.life.ctx, h.system.Group) })
	h.life.done.Go(func() { h.rollback.Watch(h.life.ctx) })
	h.life.done.Go(func() { h.raiser.Run(h.life.ctx) })
	if h.cluster.peers != nil {
		h.Reconcile()
		h.life.run("watch the other nodes", h.cluster.watchPeers)
	}
	return h.cfg.Listen, nil
}

// Handler returns what Listen serves to spokes. It and Reconcile replace Listen for a caller that carries the calls
// itself, as the simulation does.
func (h *Hub) Handler() wire.Deps { return rpcHandler{h} }

// Reconcile starts the loop that keeps a node of a replicated hub in line with the system group.
func (h *Hub) Reconcile() { h.life.run("remain a member of the hub", h.reconcileLoop) }

// Failed delivers the error that forces the node to stop.
func (h *Hub) Failed() <-chan error { return h.life.failed }

// Sync returns once this node has every administrative change that was committed before the call.
func (h *Hub) Sync(ctx context.Context) error { return h.system.Sync(ctx) }

// Engine returns the engine of a namespace that this node serves.
func (h *Hub) Engine(name string) (*hub.Namespace, error) {
	s, err := h.namespaces.Get(name)
	if err != nil {
		return nil, err
	}
	return s.Engine, nil
}
