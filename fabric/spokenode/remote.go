package node

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/storage/disk"
)

// remote joins a spoke to a namespace over the wire. It implements spoke.Connector.
type remote struct {
	client    *wire.Client
	namespace string
}

// Connect implements spoke.Connector.
func (r *remote) Connect(ctx context.Context, old namespace.Ticket) (spoke.Link, error) {
	conn, info, ticket, lease, err := r.client.Connect(ctx, r.namespace, old)
	if err != nil {
		return spoke.Link{}, err
	}
	return spoke.Link{Hub: conn, Blobs: conn.Blobs(), Info: info, Ticket: ticket, Lease: lease}, nil
}

// wireConfig is how a spoke reaches its hub: over a shaped link, if it is told to.
func wireConfig(wan string) (wire.Config, error) {
	var c wire.Config
	if wan == "" {
		return c, nil
	}
	shape, err := wire.ParseShape(wan)
	if err != nil {
		return c, err
	}
	var d net.Dialer
	c.Dialer = shape.Dialer(func(ctx context.Context, addr string) (net.Conn, error) { return d.DialContext(ctx, "tcp", addr) })
	return c, nil
}

// JoinSpoke makes a data folder a node of the spoke that a token is for: it gets a certificate from
// the hub, which redeems the token. A folder that is a node of that spoke stays the same node, under whose name
// the hub knows its steps and dirty marks. One of another spoke is refused, and the token stays good.
func JoinSpoke(ctx context.Context, data, token string) error {
	t, err := identity.ParseToken(token)
	if err != nil {
		return err
	}
	dir, unlock, err := claim(data, slog.Default())
	if err != nil {
		return err
	}
	defer unlock()
	var random [4]byte
	rand.Read(random[:])
	node := "n" + hex.EncodeToString(random[:])
	if old, err := identity.Load(dir); err == nil {
		if node = old.Peer().Node; old.Fits(t, node) != nil {
			return fmt.Errorf("%s has joined already, as %s: the token is for another spoke or hub", data, old.Peer())
		}
	} else if fabric.CodeOf(err) != fabric.NotExist {
		return err
	}
	id, err := wire.Join(ctx, wire.Config{}, t, node)
	if err != nil {
		return fmt.Errorf("join the hub at %s: %w", t.Hub, err)
	}
	if err := writeFile(dir, "hub", []byte(t.Hub)); err != nil {
		return err
	}
	return id.Save(dir)
}

// Remote is a spoke node that reaches its hub over the wire.
type Remote struct {
	*Spoke
	name   string // of this node in its certificate
	client *wire.Client
	link   hubLink
	keys   keyring
	hubs   string        // the hub's nodes as they were told last; "" if the configuration says
	level  atomic.Uint32 // the hub's, as it was told last

	seenMu sync.Mutex // guards seen
	seen   []byte     // the positions as they were saved last

	cert certificate
	stop context.CancelFunc // ends its renewals
	done sync.WaitGroup
}

// OpenRemote opens a spoke's data folder and dials its hub. It waits for nothing; Refresh begins to
// serve.
func OpenRemote(cfg config.Spoke, log *slog.Logger) (*Remote, error) {
	dir, err := disk.OS(cfg.Data)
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
	wc, err := wireConfig(cfg.Wan)
	if err != nil {
		return nil, err
	}
	wc.Speaks = cfg.Versions()
	r := &Remote{name: nodeName(id.Peer()), cert: certificate{dir: dir}}
	r.cert.id.Store(id)
	r.link.log = log
	wc.Dialer = r.link.watchDials(wc.WithDefaults().Dialer)
	hubs := cfg.Hubs()
	if len(hubs) == 0 {
		p, err := readFile(dir, "hub")
		if err != nil {
			return nil, err
		}
		hubs, r.hubs = strings.Split(string(p), ","), string(p)
	}
	r.link.setHubs(hubs)
	if r.client, err = wire.Dial(wc, identity.RenewingTLS(r.cert.id.Load), hubs...); err != nil {
		return nil, err
	}
	if err := r.loadSeen(dir); err != nil {
		log.Warn("cannot read how far the hub had got; a rollback of it would go unnoticed", "err", err)
	}
	if r.Spoke, err = OpenSpoke(cfg, func(ns string) spoke.Connector { return &remote{r.client, ns} }, log); err != nil {
		r.client.Close()
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	r.stop = stop
	r.done.Go(func() { r.cert.keep(ctx, r.client, log) })
	return r, nil
}

// Refresh asks the hub what this spoke may show, and shows it. It waits for a hub that cannot be
// reached, as long as ctx lasts.
func (r *Remote) Refresh(ctx context.Context) error {
	for {
		err := r.refresh(ctx)
		if fabric.CodeOf(err) != fabric.Unavailable {
			return err
		}
		if err := r.cert.lockedOut(); err != nil {
			return err
		}
		select {
		case <-time.After(500 * time.Millisecond):
		case <-ctx.Done():
			return err
		}
	}
}

func (r *Remote) refresh(ctx context.Context) error {
	r.saveSeen()
	p, err := r.link.ask(ctx, r.client.Site)
	if fabric.CodeOf(err) == fabric.Denied { // revoked
		r.limit(nil)
		r.Show(nil)
	}
	if err != nil {
		return err
	}
	var doc siteDoc
	if err := json.Unmarshal(p, &doc); err != nil || doc.Version != 1 {
		return fmt.Errorf("the hub's list of portals is not one of version 1: %w", errors.Join(err, fabric.Unsupported))
	}
	r.limit(doc.Grants) // now too: a new namespace may take long to attach, or fail
	for _, g := range doc.Grants {
		if err := r.Attach(ctx, g.Namespace); err != nil {
			return err
		}
	}
	r.level.Store(doc.Level)
	r.limit(doc.Grants)
	r.keys.set(doc.Keys)
	r.Show(doc.Portals)
	return r.know(doc.Hubs)
}

// know remembers which nodes the hub has, so that any of them will do after a restart.
func (r *Remote) know(hubs []string) error {
	now := strings.Join(hubs, ",")
	if now == "" || r.hubs == "" || now == r.hubs {
		return nil
	}
	if err := r.client.SetHubs(hubs); err != nil {
		return err
	}
	r.hubs = now
	r.link.setHubs(hubs)
	return writeFile(r.dir, "hub", []byte(now))
}

// Close publishes what is dirty, as long as ctx lasts, and leaves the hub.
func (r *Remote) Close(ctx context.Context) error {
	r.saveSeen() // while the data folder is still ours
	r.stop()
	r.done.Wait()
	return errors.Join(r.Spoke.Close(ctx), r.client.Close())
}
