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

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/consensus"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/internal/access/login"
	"github.com/spokefs/spokefs/internal/traffic/observe"
	"github.com/spokefs/spokefs/storage/disk"
)

// Hub is a hub node: the system group, and a group with its engine per namespace. It opens and closes the parts below,
// which own the state and the locks. Each part refers only to earlier ones, apart from systemGroup.sessionsSupport.
type Hub struct {
	*env
	unlock func() error // releases the data directory

	life       *lifetime
	ca         *identity.CA
	bucket     *hubBucket
	cache      *bucketCache
	sources    *importSources
	system     *systemGroup
	namespaces *servedSet
	cluster    *membership
	restores   *restoreLog
	residency  *residencyGuard
	audit      *accessAudit
	allotter   *allotter
	opener     *namespaceOpener
	backups    *backupScheduler
	colocated  *colocated

	// The exported methods of these parts are the Hub's.
	*directory
	*authenticator
	*nodeLinks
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
	dir, err := deps.Claim(cfg.Data)
	if err != nil {
		return nil, fmt.Errorf("hub: %w", err)
	}
	h := newHub(&env{cfg: cfg, deps: deps, dir: dir.Dir, slog: deps.Log}, dir.Unlock)
	if err := h.open(ctx); err != nil {
		h.Close()
		return nil, fmt.Errorf("hub: %w", err)
	}
	return h, nil
}

// newHub connects the parts of a node, without any I/O.
func newHub(e *env, unlock func() error) *Hub {
	h := &Hub{env: e, unlock: unlock}
	h.life = &lifetime{failed: make(chan error, 1)}
	h.life.ctx, h.life.cancel = context.WithCancel(context.Background())
	h.bucket = &hubBucket{env: e}
	h.cache = &bucketCache{env: e, stores: map[string]*cache.Store{}}
	h.sources = &importSources{env: e, life: h.life}
	h.system = &systemGroup{env: e, sessionsSupport: h.sessionsSupport}
	h.namespaces = &servedSet{byName: map[string]*served{}}
	h.cluster = &membership{env: e, system: h.system, namespaces: h.namespaces}
	h.restores = &restoreLog{env: e, life: h.life, bucket: h.bucket, system: h.system}
	h.residency = &residencyGuard{env: e, system: h.system, restores: h.restores}
	h.audit = &accessAudit{env: e, bucket: h.bucket, namespaces: h.namespaces}
	h.allotter = &allotter{env: e, system: h.system, namespaces: h.namespaces}
	h.opener = &namespaceOpener{
		env: e, life: h.life, bucket: h.bucket, cache: h.cache, sources: h.sources, system: h.system,
		cluster: h.cluster, namespaces: h.namespaces, restores: h.restores, residency: h.residency,
		audit: h.audit, allotter: h.allotter,
	}
	h.backups = &backupScheduler{
		env: e, life: h.life, bucket: h.bucket, system: h.system, namespaces: h.namespaces, opener: h.opener,
	}
	h.directory = &directory{system: h.system}
	h.authenticator = &authenticator{env: e, system: h.system, signIns: login.NewLimits()}
	h.nodeLinks = &nodeLinks{env: e, system: h.system, cluster: h.cluster, residency: h.residency, find: h.finder()}
	return h
}

// open opens the parts in the order in which they need each other. After an error, Close releases what was opened.
func (h *Hub) open(ctx context.Context) error {
	var err error
	if err := h.cache.open(); err != nil { // first, because it makes room on a full disk
		return err
	}
	if h.cluster.self, err = loadIdentity(h.dir, h.cfg.Name, h.deps.Host); err != nil {
		return err
	}
	if err := h.bucket.open(ctx, h.cluster.self.Joined); err != nil {
		return err
	}
	caDir, err := h.dir.Dir("ca")
	if err != nil {
		return err
	}
	if h.ca, err = identity.OpenCA(caDir, h.cfg.Domain); err != nil {
		return err
	}
	h.life.run("use the bucket", h.bucket.watch)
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
	if h.system.group, err = h.cluster.openGroup(dir, "system", h.cluster.initialVoters(nil), system.Apply); err != nil {
		return err
	}
	h.life.run("write catalogues", (&cataloguer{env: h.env, system: h.system, namespaces: h.namespaces}).run)
	if h.cluster.peers != nil {
		return nil // reconcileLoop does the rest
	}
	if err := h.system.sync(ctx); err != nil {
		return err
	}
	if err := h.system.checkVersion(ctx, h.cfg.Name, h.cfg.Versions()); err != nil {
		return err
	}
	return h.opener.serveAll(ctx)
}

// initialVoters returns the voters with which this node may bootstrap a group: the agreed ones if it is among them, or
// itself if it founded the hub. Otherwise it returns none.
func (ms *membership) initialVoters(agreed []system.Member) (first []consensus.Voter) {
	if len(agreed) == 0 && !ms.self.Joined {
		addr := consensus.Alone().Addr().String()
		if ms.peers != nil {
			addr = ms.peers.addr
		}
		return []consensus.Voter{{ID: ms.self.ID, Addr: addr}}
	}
	mine := false
	for _, m := range agreed {
		mine = mine || m.ID == ms.self.ID
		first = append(first, voter(m))
	}
	if !mine {
		return nil
	}
	return first
}

// env is the configuration and the machine that the parts of a hub node share. Only cfg.Listen changes, once, in Listen.
type env struct {
	cfg  config.Hub
	deps Deps
	dir  disk.Dir // the data directory
	slog *slog.Logger
}

// clusterID returns the ID under which this hub owns its bucket. The ID is created at the first start.
func (e *env) clusterID() (string, error) {
	p, err := disk.ReadFile(e.dir, "cluster")
	if err != nil || len(p) > 0 {
		return string(p), err
	}
	p = []byte(hex.EncodeToString(e.deps.RandomBytes("cluster", 16)))
	return string(p), disk.WriteFile(e.dir, "cluster", p)
}

// fatal ends the process after a failed write of the log or the state. Carrying on could lose committed changes.
func (e *env) fatal(err error) {
	e.slog.Error("fatal storage error; stopping the hub node", "err", err)
	panic(err)
}

// groups returns this node's groups by name.
func (ms *membership) groups() map[string]*group {
	all := map[string]*group{"system": ms.system.group}
	for _, s := range ms.namespaces.all() {
		all["ns-"+s.info.Name] = s.group
	}
	return all
}

func (e *env) now() fabric.Time { return fabric.Time(e.deps.Now().UnixNano()) }

// Dir returns the node's data directory.
func (h *Hub) Dir() disk.Dir { return h.dir }

// Name returns the node's name among the hub's nodes.
func (h *Hub) Name() string { return h.cfg.Name }

// Replicated reports whether the hub may have other nodes.
func (h *Hub) Replicated() bool { return h.cluster.peers != nil }

// change commits a command in the system group, first raising the cluster version if the command needs that. A command
// with an unknown outcome is retried, unless it redeems a token: all others are idempotent.
func (sg *systemGroup) change(ctx context.Context, op string, c system.Command) (system.Result, error) {
	if err := sg.raiseVersion(ctx, c.Needs()); err != nil {
		return system.Result{}, fmt.Errorf("%s: %w", op, err)
	}
	if c.Wall == 0 {
		c.Wall = sg.now()
	}
	if c.SetSpoke != nil {
		c.SetSpoke = c.SetSpoke.Plain()
	}
	p, err := sg.propose(ctx, c.Encode())
	for fabric.CodeOf(err) == fabric.Unknown && c.RedeemToken == nil && ctx.Err() == nil {
		p, err = sg.propose(ctx, c.Encode())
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
func (sg *systemGroup) view(ctx context.Context) (kv.View, func(), error) {
	if err := sg.sync(ctx); err != nil {
		return nil, nil, err
	}
	v, done := sg.state.View()
	return v, done, nil
}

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
	return errors.Join(append(errs, h.cache.disks.Close(), h.unlock())...)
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
	h.life.run("serve spokes", func(ctx context.Context) error { return s.Serve(ctx, l) })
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

// lifetime owns the node's background goroutines. All have ended before Close closes anything that they use.
type lifetime struct {
	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	done   sync.WaitGroup
	failed chan error // why the node must stop; has room for one
}

// run runs a part of the node in the background until Close, and reports its error through Failed.
func (l *lifetime) run(what string, part func(ctx context.Context) error) {
	l.done.Go(func() {
		if err := part(l.ctx); err != nil && l.ctx.Err() == nil {
			select {
			case l.failed <- fmt.Errorf("cannot %s: %w", what, err):
			default:
			}
		}
	})
}

// Failed delivers the error that forces the node to stop.
func (h *Hub) Failed() <-chan error { return h.life.failed }
