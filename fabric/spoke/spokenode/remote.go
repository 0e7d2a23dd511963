package spokenode

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode/internal/mirror"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/fabric/wire/congestion"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/transfer/wanlimit"
)

// remoteConnector connects a spoke to a namespace over the network. It implements spoke.Connector.
type remoteConnector struct {
	client    *wire.Client
	namespace string
	traffic   *traffic
}

// Connect implements spoke.Connector.
func (r *remoteConnector) Connect(ctx context.Context, old namespace.Ticket) (spoke.Link, error) {
	conn, info, ticket, lease, err := r.client.Connect(ctx, r.namespace, old)
	if err != nil {
		return spoke.Link{}, err
	}
	conn.OpenLanes()
	return spoke.Link{Hub: countedConn{conn, r.traffic}, Blobs: conn.Blobs(), Info: info, Ticket: ticket, Lease: lease}, nil
}

// dialer returns dial, behind a simulated slow link if wan describes one.
func dialer(wan string, dial host.Dialer) (host.Dialer, error) {
	if wan == "" {
		return dial, nil
	}
	shape, err := wire.ParseShape(wan)
	if err != nil {
		return nil, err
	}
	return shape.Dialer(dial), nil
}

// Join redeems a token at the hub and stores the resulting certificate in a data directory. A directory that is already
// a node of that spoke keeps its node name, under which the hub knows its deferred operations and dirty markers. A
// directory of another spoke or hub is refused, and the token stays valid.
func Join(ctx context.Context, data, token string, h host.Host) error {
	t, err := identity.ParseToken(token)
	if err != nil {
		return err
	}
	claimed, err := h.Claim(data)
	if err != nil {
		return err
	}
	defer claimed.Unlock()
	dir := claimed.Dir
	var id *identity.Identity
	switch old, loadErr := identity.Load(dir); {
	case fabric.CodeOf(loadErr) == fabric.NotExist:
		id, err = wire.Join(ctx, wire.Config{Dialer: h.HubDialer()}, t, "n"+hex.EncodeToString(h.RandomBytes("node name", 4)))
	case loadErr != nil:
		return loadErr
	case old.Peer().Spoke != t.Spoke:
		return fmt.Errorf("%s has already joined as %s: the token is for another spoke or hub", data, old.Peer())
	default:
		id, err = wire.Rejoin(ctx, wire.Config{Dialer: h.HubDialer()}, t, old)
	}
	if err != nil {
		return fmt.Errorf("join the hub at %s: %w", t.Hub, err)
	}
	if err := disk.WriteFile(dir, "hub", []byte(t.Hub)); err != nil {
		return err
	}
	return id.Save(dir)
}

// Spoke is Node under the name that Remote embeds it by.
type Spoke = Node

// Remote is a spoke node that reaches its hub over the network.
type Remote struct {
	*Spoke
	name    string // of this node in its certificate
	client  *wire.Client
	link    hubLink
	limiter *wanlimit.Limiter
	direct  *directAccess
	traffic traffic
	started time.Time // zero unless Close reports the traffic

	// refreshing is held during a refresh, so that an older list of portals cannot replace a newer one.
	refreshing  chan struct{}
	discarded   map[string]int        // files whose writes a purge has deleted, by namespace; refreshing guards it
	purgeInputs map[string]purgeInput // likewise
	hubs        hubAddresses          // likewise

	seenMu sync.Mutex // guards seen
	seen   []byte     // the log positions that were last saved

	receiver   *mirror.Receiver // of other nodes' journals; may be nil
	standingIn sync.Mutex       // held while one is published

	cert   certificate
	met    sync.Once       // of meetPeers
	joined chan struct{}   // closed by it
	ctx    context.Context // of the goroutines in done
	stop   context.CancelFunc
	done   sync.WaitGroup
}

// OpenRemote is OpenRemoteContext without a limit on the wait.
func OpenRemote(cfg config.Spoke, deps Deps) (*Remote, error) {
	return OpenRemoteContext(context.Background(), cfg, deps)
}

// OpenRemoteContext opens a spoke's data directory and prepares the connection to its hub. It waits for the hub, until
// ctx ends, only if it needs the key of an encrypted disk. Refresh then begins to serve.
func OpenRemoteContext(ctx context.Context, cfg config.Spoke, deps Deps) (*Remote, error) {
	log := deps.Log
	dir, err := deps.OpenDir(cfg.Data)
	if err != nil {
		return nil, err
	}
	id, err := identity.Load(dir)
	if fabric.CodeOf(err) == fabric.NotExist {
		return nil, fmt.Errorf("%s has not joined a hub: run 'spokefs spoke join TOKEN --data %s'", cfg.Data, cfg.Data)
	}
	if err != nil {
		return nil, err
	}
	dial, err := dialer(cfg.Wan, congestion.New(cfg.Link.CongestionControl, log).Dialer(deps.HubDialer()))
	if err != nil {
		return nil, err
	}
	r := &Remote{name: id.Peer().SessionName(), cert: certificate{dir: dir}, refreshing: make(chan struct{}, 1)}
	r.discarded, r.purgeInputs = map[string]int{}, map[string]purgeInput{}
	r.cert.id.Store(id)
	r.link.log = log
	r.limiter = wanlimit.New(wanLimits(cfg.Limits), loadEgress(dir, log), deps.Now)
	deps.mayPrefetch, deps.downloadLimits, deps.CountShared = r.limiter.MayPrefetch, r.limiter.DownloadLimits, true
	deps.OwnHub = id.Pin
	wc := wireConfig(cfg, r.link.watchDials(dial))
	r.direct = newDirectAccess(dial, r.limiter, log)
	wc.Limiter, wc.CPUFull = r.limiter, deps.CPUFull
	wc.DirectReader, wc.DirectWriter = r.direct.reader, r.direct.writer
	if r.hubs, err = loadHubAddresses(dir, cfg.Hubs()); err != nil {
		return nil, err
	}
	hubs := r.hubs.all()
	r.link.setHubs(hubs)
	if r.client, err = wire.Dial(wc, identity.RenewingTLS(r.cert.id.Load), hubs...); err != nil {
		return nil, err
	}
	r.client.RememberProof(r.hubs.Proof)
	if err := r.loadSeen(dir); err != nil {
		log.Warn("cannot read the saved log positions; a rollback of the hub would go unnoticed", "err", err)
	}
	if r.Spoke, err = r.openNode(ctx, cfg, deps); err != nil {
		r.client.Close()
		return nil, err
	}
	if err := r.startPeers(); err != nil {
		return nil, errors.Join(err, r.Spoke.Close(context.Background()), r.client.Close())
	}
	r.ctx, r.stop = context.WithCancel(context.Background())
	r.startSender = r.newSender
	if err := r.startReceiver(); err != nil {
		return nil, errors.Join(err, r.Close(context.Background()))
	}
	r.done.Go(func() { r.cert.renewLoop(r.ctx, r.client, r.link.unavailable, log) })
	r.done.Go(func() { r.watchBudget(r.ctx) })
	return r, nil
}

func (r *Remote) openNode(ctx context.Context, cfg config.Spoke, deps Deps) (*Node, error) {
	dir, err := deps.Claim(cfg.Data)
	if err != nil {
		return nil, fmt.Errorf("spoke: %w", err)
	}
	if deps.within == nil { // an attached hub's directory is under the key of the node's own hub
		if deps.diskKey, err = r.unlockDisk(ctx, dir.Dir, cfg.Encrypt, deps); err != nil {
			return nil, errors.Join(fmt.Errorf("spoke: %w", err), dir.Unlock())
		}
	}
	return openClaimed(cfg, dir, func(ns string) spoke.Connector { return &remoteConnector{r.client, ns, &r.traffic} }, deps)
}

// Refresh asks the hub what this spoke should serve, and serves it. It retries an unreachable hub until ctx ends.
// After an error about one namespace, the node serves the others.
func (r *Remote) Refresh(ctx context.Context) error {
	for {
		err := r.refresh(ctx)
		if fabric.CodeOf(err) != fabric.Unavailable || errors.Is(err, errNoSession) && len(r.ownNamespaces()) > 0 {
			return err
		}
		if err := r.cert.lockedOut(); err != nil {
			return err
		}
		if !retry.Sleep(ctx, 500*time.Millisecond) {
			return err
		}
	}
}

func (r *Remote) refresh(ctx context.Context) error {
	select {
	case r.refreshing <- struct{}{}:
		defer func() { <-r.refreshing }()
	case <-ctx.Done():
		return &fabric.Error{Op: "wait for the hub's list of portals", Code: fabric.Unavailable, Err: ctx.Err()}
	}
	r.saveSeen()
	doc, err := r.askSite(ctx)
	if fabric.CodeOf(err) == fabric.Denied { // revoked
		r.refusedByHub(ctx)
	}
	if err != nil {
		return err
	}
	addressErr := r.setHubs(&doc)
	r.shareLink(&doc)
	if r.Spoke.deps.within == nil { // a further hub may be another organization's, and must not choose where this node connects
		r.direct.allow(&doc)
	}
	var ruleErr error // it must not keep the node from serving the other namespaces
	err = r.announceAfter(ctx, &doc, r.askSite, func() error {
		if doc.Residency {
			r.applyGrants(doc.Grants) // so that nothing new is accepted meanwhile
			ruleErr = r.followRules(ctx, &doc)
		} else {
			r.barred.Store(nil)
		}
		return r.attachAll(ctx, &doc)
	})
	if err != nil && len(r.ownNamespaces()) == 0 {
		return err
	}
	r.meetPeers()
	return cmp.Or(err, addressErr, ruleErr)
}

// askSite asks the hub what this spoke should serve.
func (r *Remote) askSite(ctx context.Context) (system.Site, error) {
	p, err := r.link.ask(ctx, r.client.Site)
	if err != nil {
		return system.Site{}, err
	}
	var doc system.Site
	if err := json.Unmarshal(p, &doc); err != nil || doc.Version != 1 {
		return system.Site{}, fmt.Errorf("malformed or unsupported portal list from the hub: %w", errors.Join(err, fabric.Unsupported))
	}
	doc.Portals = append(doc.Portals, doc.SnapshotPortals...)
	return doc, nil
}

// Name returns the node's name, SPOKE/NODE.
func (r *Remote) Name() string { return r.name }

// ServeHub answers the hub's admin calls until ctx ends. They arrive over connections that this node opens.
func (r *Remote) ServeHub(ctx context.Context, handler http.Handler) error {
	return admin.ServeHandler(ctx, r.client.Tunnels(ctx), handler)
}

// Problem describes why the node is out of touch with its hub, or returns "".
func (r *Remote) Problem() string { return r.link.problem() }

// Describe adds the node and its connection to the hub to a status.
func (r *Remote) Describe(s *admin.Status) {
	r.Spoke.Describe(s)
	s.SiteCache = r.describePeers()
	w := r.client.Stats()
	s.Wan.Sent, s.Wan.Received = w.Sent, w.Received
	s.Node, s.Speaks = r.name, r.cfg.Versions()
	s.Level, s.Raise = r.Announced().Level, r.Announced().Raise
	if problem := r.Problem(); problem != "" {
		s.Problems = append(s.Problems, problem)
	}
	s.PurgeProblems = r.purgeProblems()
	s.Problems = append(s.Problems, s.PurgeProblems...)
	var err error
	if s.Expires, err = r.cert.status(); err != nil {
		s.Renewal = err.Error()
	}
}

// Close publishes dirty data until ctx ends, and disconnects from the hub.
func (r *Remote) Close(ctx context.Context) error {
	r.saveSeen() // while the data directory is still locked
	r.stop()
	r.done.Wait()
	if r.receiver != nil {
		r.receiver.Close()
	}
	err := r.closeWith(ctx, r.leave)
	r.reportLastTraffic(ctx)
	return errors.Join(err, r.client.Close())
}

// leave takes the node out of its site, and ends its sessions.
func (r *Remote) leave(ctx context.Context) error {
	r.offerLastWrites(ctx)
	var err error
	if r.reliesOnCopy() { // which would be withdrawn if its stream ended first
		err = r.closeNamespaces(ctx)
	}
	if r.peers != nil {
		err = errors.Join(err, r.peers.Close())
	}
	return errors.Join(err, r.closeNamespaces(ctx))
}

// loadSeen gives the client the positions that the last process saved.
func (r *Remote) loadSeen(dir disk.Dir) error {
	p, err := disk.ReadFile(dir, "seen")
	if err != nil || len(p) == 0 {
		return err
	}
	var seen map[string]wire.Position
	if err := json.Unmarshal(p, &seen); err != nil {
		return err
	}
	r.client.Remember(seen)
	return nil
}

// saveSeen keeps the client's positions for the next process. A failure, as on a full disk, leaves older ones.
func (r *Remote) saveSeen() {
	r.seenMu.Lock()
	defer r.seenMu.Unlock()
	seen := r.client.Seen()
	if p, err := json.Marshal(seen); err == nil && len(seen) > 0 && !bytes.Equal(p, r.seen) && disk.WriteFile(r.Dir(), "seen", p) == nil {
		r.seen = p
	}
}
