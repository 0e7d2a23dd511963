package hubnode

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/systemgroup"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/fabric/wire"
)

// colocated connects the spoke in a hub's process to the namespaces: directly to those that this node leads, and over
// the network to the others.
type colocated struct {
	*env
	ca         *identity.CA
	system     *systemgroup.Group
	cluster    *membership
	namespaces *serving.Set
	audit      *accessAudit

	node string // the spoke's node name in sessions and certificates
	id   atomic.Pointer[identity.Identity]

	refresh func(context.Context) error // makes the spoke serve the present site; set by Hub.Admin

	mu     sync.Mutex   // guards the fields below
	client *wire.Client // nil while the hub has one node
	hubs   []string
}

// setMembers updates the addresses of the hub's nodes, and renews the spoke's certificate when it is due.
func (o *colocated) setMembers(all []system.Member) {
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
		o.client, err = wire.Dial(wire.Config{Speaks: o.cfg.Versions(), Dialer: o.deps.Dial}, identity.RenewingTLS(o.id.Load), hubs...)
	case !slices.Equal(hubs, o.hubs):
		err = o.client.SetHubs(hubs)
	}
	if err != nil {
		o.slog.Error("colocated spoke cannot connect to the other hub nodes", "err", err)
		return
	}
	o.hubs = hubs
}

// certify signs a certificate for the spoke if it has none, if half of its life has passed, or if the clock was set back.
func (o *colocated) certify(now time.Time) error {
	if id := o.id.Load(); id != nil && !id.Due(now) && !now.Before(id.Cert.NotBefore) {
		return nil
	}
	id, err := signOwnSpoke(o.ca, o.cfg.Name)
	if err == nil {
		o.id.Store(id)
	}
	return err
}

// signOwnSpoke makes an identity for a node of the hub's own spoke, which needs no grant.
func signOwnSpoke(ca *identity.CA, node string) (*identity.Identity, error) {
	key, csr, err := identity.NewKeyAndCSR()
	if err != nil {
		return nil, err
	}
	cert, err := ca.Sign(csr, system.HomeSpoke, node)
	if err != nil {
		return nil, err
	}
	return identity.New(key, cert, ca.Cert())
}

// remote returns the client of the other nodes; Unavailable until they are known.
func (o *colocated) remote() (*wire.Client, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.client == nil {
		return nil, fabric.Unavailable
	}
	return o.client, nil
}

// close closes the connections to the other nodes.
func (o *colocated) close() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.client == nil {
		return nil
	}
	return o.client.Close()
}

// colocatedConnector connects the colocated spoke to one namespace. It implements spoke.Connector and sessionSource.
type colocatedConnector struct {
	*colocated
	namespace string
}

// local returns a direct connector, and reports whether this node leads the namespace.
func (w *colocatedConnector) local() (*inProcessConnector, bool) {
	s, err := w.namespaces.Get(w.namespace)
	if err != nil {
		return nil, false
	}
	return &inProcessConnector{engine: s.Engine, node: w.node}, w.cluster.peers == nil || s.Engine.Leads()
}

// Connect implements spoke.Connector.
func (w *colocatedConnector) Connect(ctx context.Context, old namespace.Ticket) (spoke.Link, error) {
	link, err := w.connect(ctx, old)
	if errors.Is(err, fabric.Denied) && old.Epoch != 0 {
		// The ticket dates from when this node had another name. That session will expire by itself.
		return w.connect(ctx, namespace.Ticket{})
	}
	return link, err
}

func (w *colocatedConnector) connect(ctx context.Context, old namespace.Ticket) (spoke.Link, error) {
	if b, ok := w.local(); ok {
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

// resume implements sessionSource.
func (w *colocatedConnector) resume(ctx context.Context, t namespace.Ticket) (wire.Session, error) {
	if b, ok := w.local(); ok {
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

// hasBetter implements sessionSource: a remote session is replaced once this node leads.
func (w *colocatedConnector) hasBetter(s wire.Session) bool {
	if _, far := s.(*wire.Conn); !far {
		return false
	}
	_, ok := w.local()
	return ok
}

// Connector returns the colocated spoke's connector for a namespace, which need not be served yet.
func (h *Hub) Connector(ns string) spoke.Connector { return &colocatedConnector{h.colocated, ns} }

// Site returns what the colocated spoke serves: all namespaces, portals, keys and users.
func (h *Hub) Site(ctx context.Context) (system.Site, error) {
	if err := h.system.EnsureVersion(ctx); err != nil {
		return system.Site{}, err
	}
	v, done, err := h.system.Synced(ctx)
	if err != nil {
		return system.Site{}, err
	}
	defer done()
	site := system.Site{Version: 1, Level: system.Level(v), Portals: slices.Collect(system.Portals(v))}
	for n := range system.Namespaces(v) {
		site.Grants = append(site.Grants, system.Grant{Namespace: n.Info.Name})
	}
	site.AddTenants(v, system.HomeSpoke, h.now())
	siteNamespaces(v, &site)
	return site, nil
}
