package hubnode

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/fabric/wire"
)

// home is how the spoke beside a hub node reaches namespaces: by pointer those that this node leads,
// the others over the wire, as any spoke does.
type home struct {
	h    *Hub
	node string // the spoke's node in sessions and certificates
	id   atomic.Pointer[identity.Identity]

	mu     sync.Mutex   // guards all below
	client *wire.Client // nil while the hub has one node
	hubs   []string
}

func newHome(h *Hub) *home { return &home{h: h, node: system.HomeSpoke + "/" + h.cfg.Name} }

// know learns which nodes the hub has, and renews the spoke's certificate at half of its life.
func (o *home) know(all []system.Member) {
	var hubs []string
	for _, m := range all {
		hubs = append(hubs, m.Addr)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	err := o.certify(time.Now())
	switch {
	case err != nil:
	case o.client == nil:
		o.client, err = wire.Dial(wire.Config{Speaks: o.h.cfg.Versions(), Dialer: o.h.deps.Dial}, identity.RenewingTLS(o.id.Load), hubs...)
	case !slices.Equal(hubs, o.hubs):
		err = o.client.SetHubs(hubs)
	}
	if err != nil {
		o.h.slog.Error("the spoke beside this hub node cannot reach the others", "err", err)
		return
	}
	o.hubs = hubs
}

// certify signs the spoke's certificate, if it has none or is due for the next.
func (o *home) certify(now time.Time) error {
	if id := o.id.Load(); id != nil && !id.Due(now) {
		return nil
	}
	key, csr, err := identity.NewKeyAndCSR()
	if err != nil {
		return err
	}
	cert, err := o.h.ca.Sign(csr, system.HomeSpoke, o.h.cfg.Name)
	if err != nil {
		return err
	}
	id, err := identity.New(key, cert, o.h.ca.Cert())
	if err == nil {
		o.id.Store(id)
	}
	return err
}

// remote is the way over the wire; Unavailable until the hub's nodes are known.
func (o *home) remote() (*wire.Client, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.client == nil {
		return nil, fabric.Unavailable
	}
	return o.client, nil
}

// close ends the connections.
func (o *home) close() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.client == nil {
		return nil
	}
	return o.client.Close()
}

// homeward joins the spoke beside a hub node to one namespace. It implements spoke.Connector and
// source.
type homeward struct {
	*home
	namespace string
}

// near gives the way by pointer, if this node leads the namespace.
func (w *homeward) near() (*beside, bool) {
	s, err := w.h.namespace(w.namespace)
	if err != nil {
		return nil, false
	}
	return &beside{engine: s.engine, node: w.node}, w.h.peers == nil || s.engine.Leads()
}

// Connect implements spoke.Connector.
func (w *homeward) Connect(ctx context.Context, old namespace.Ticket) (spoke.Link, error) {
	link, err := w.connect(ctx, old)
	if errors.Is(err, fabric.Denied) && old.Epoch != 0 {
		// The ticket is of a time when this node had another name: its session ends by itself.
		return w.connect(ctx, namespace.Ticket{})
	}
	return link, err
}

func (w *homeward) connect(ctx context.Context, old namespace.Ticket) (spoke.Link, error) {
	if b, ok := w.near(); ok {
		return b.open(ctx, old, w)
	}
	c, err := w.remote()
	if err != nil {
		return spoke.Link{}, err
	}
	conn, info, ticket, lease, err := c.Connect(ctx, w.namespace, old)
	if err != nil {
		return spoke.Link{}, err
	}
	return link(w, conn, info, ticket, lease), nil
}

// resume implements source.
func (w *homeward) resume(ctx context.Context, t namespace.Ticket) (wire.Session, error) {
	if b, ok := w.near(); ok {
		return b.resume(ctx, t)
	}
	c, err := w.remote()
	if err != nil {
		return nil, err
	}
	s, err := c.Resume(ctx, w.namespace, t)
	if err != nil {
		return nil, err
	}
	return s, nil
}

// better implements source: the way over the wire is left when this node leads.
func (w *homeward) better(s wire.Session) bool {
	if _, far := s.(*wire.Conn); !far {
		return false
	}
	_, ok := w.near()
	return ok
}

// Connector returns the colocated spoke's connector for a namespace, which need not be served yet.
func (h *Hub) Connector(ns string) spoke.Connector { return &homeward{h.home, ns} }

// Site returns what the colocated spoke serves: all namespaces, portals and keys.
func (h *Hub) Site(ctx context.Context) (system.Site, error) {
	v, done, err := h.view(ctx)
	if err != nil {
		return system.Site{}, err
	}
	defer done()
	site := system.Site{Version: 1, Level: system.Level(v), Portals: slices.Collect(system.Portals(v)), Keys: slices.Collect(system.Keys(v))}
	for n := range system.Namespaces(v) {
		site.Grants = append(site.Grants, system.Grant{Namespace: n.Info.Name})
	}
	return site, nil
}
