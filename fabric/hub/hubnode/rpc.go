package hubnode

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/raftgroup"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/residency"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/storage/transfer"
)

// defaultAbsence is the default of config.Hub.Absence.
const defaultAbsence = 30 * 24 * time.Hour

// rpcHandler answers the calls of remote spokes: it checks their grants and passes their sessions to the namespaces'
// engines. It implements wire.Deps.
type rpcHandler struct{ h *Hub }

// Join uses up one use of a join token, and signs the new node's certificate.
func (g rpcHandler) Join(ctx context.Context, secretHash [32]byte, spokeName, node string, csr []byte) (cert, ca []byte, err error) {
	c := system.Command{RedeemToken: &system.Redeem{Hash: secretHash, Spoke: spokeName}}
	if _, err := g.h.system.Change(ctx, "join", c); err != nil {
		return nil, nil, err
	}
	cert, err = g.h.ca.Sign(csr, spokeName, node)
	return cert, g.h.ca.Cert(), err
}

// Site returns, as JSON, what a spoke may serve: its usable grants, and the portals and credentials that go with them. It
// includes every change that was committed before the call.
func (g rpcHandler) Site(ctx context.Context, p identity.Peer) ([]byte, error) {
	if g.h.system.EnsureVersion(ctx) != nil {
		return nil, g.redirect(g.h.system.Group, fabric.Unavailable)
	}
	v, done, err := g.h.system.Synced(ctx)
	if err != nil {
		return nil, g.redirect(g.h.system.Group, err)
	}
	defer done()
	s, ok := system.GetSpoke(v, p.Spoke)
	if !ok || s.Revoked {
		return nil, &fabric.Error{Op: "spoke " + p.Spoke, Code: fabric.Denied, Err: errors.New("it is revoked or unknown")}
	}
	doc := system.Site{Version: 1, Level: system.Level(v), Grants: s.Usable(), Residency: residency.BarredAnywhere(v, &s)}
	for portal := range system.Portals(v) {
		if grant, ok := s.Granted(portal.Namespace); ok {
			switch portal, ok := grant.Narrow(portal); {
			case !ok:
			case portal.Snapshot != "":
				doc.SnapshotPortals = append(doc.SnapshotPortals, portal)
			default:
				doc.Portals = append(doc.Portals, portal)
			}
		}
	}
	doc.AddTenants(v, s.Name, g.h.now())
	for m := range system.Members(v) {
		doc.Hubs = append(doc.Hubs, m.Addr)
	}
	doc.Standby = g.h.cfg.Standby.Address
	doc.Proof = g.Proof()
	doc.Raise = g.h.raiser.Pending()
	doc.DirectOffered = g.h.bucket.directOffered(v, doc.Grants)
	siteNamespaces(v, &doc)
	return json.Marshal(doc)
}

// authorize returns a namespace and whether the peer may only read it. A lagging replica may not have the namespace or
// the grant yet, so the node catches up before it refuses.
func (g rpcHandler) authorize(ctx context.Context, p identity.Peer, ns string) (*serving.Namespace, bool, error) {
	if n, readOnly, err := g.authorizeLocally(p, ns); err == nil {
		return n, readOnly, nil
	}
	ctx, cancel := context.WithTimeout(ctx, reconcileEvery)
	defer cancel()
	if v, done, err := g.h.system.Synced(ctx); err == nil {
		defer done()
		_, exists := system.GetNamespace(v, ns)
		if n, readOnly, err := g.authorizeLocally(p, ns); !exists || fabric.CodeOf(err) != fabric.NotExist {
			return n, readOnly, err
		}
	}
	return nil, false, g.redirect(g.h.system.Group, fabric.Unavailable)
}

// authorizeLocally is authorize without catching up.
func (g rpcHandler) authorizeLocally(p identity.Peer, ns string) (*serving.Namespace, bool, error) {
	if p.Spoke == system.HomeSpoke { // the colocated spoke of another hub node, which signed its certificate
		n, err := g.h.namespaces.Get(ns)
		return n, false, err
	}
	v, done := g.h.system.State.View()
	defer done()
	s, ok := system.GetSpoke(v, p.Spoke)
	grant, may := s.Granted(ns)
	if ok && !may && slices.ContainsFunc(s.Grants, func(g system.Grant) bool { return g.Namespace == ns && g.Barred }) {
		return nil, false, &fabric.Error{Op: fmt.Sprintf("namespace %s for %s", ns, p.Spoke), Code: fabric.Denied, Err: wire.ErrBarred}
	}
	if !ok || !may {
		return nil, false, &fabric.Error{Op: fmt.Sprintf("namespace %s for %s", ns, p.Spoke), Code: fabric.Denied}
	}
	n, err := g.h.namespaces.Get(ns)
	return n, grant.ReadOnly, err
}

// redirect turns an Unavailable error into a redirect to the group's leader.
func (g rpcHandler) redirect(led *raftgroup.Group, err error) error {
	if fabric.CodeOf(err) == fabric.Unavailable {
		if addr := g.h.cluster.leaderAddr(led); addr != "" {
			return &wire.Elsewhere{Hub: addr}
		}
	}
	return err
}

// Open opens a session. Before that it checks the node's grant and version, records it as a holder of the namespace, looks
// for a rollback, and puts its limits in force. A hub node that does not lead answers with a redirect.
func (g rpcHandler) Open(
	ctx context.Context, p identity.Peer, speaks fabric.Versions, ns string, old namespace.Ticket,
) (wire.Session, namespace.Ticket, namespace.Info, rights.Lease, error) {
	n, readOnly, err := g.authorize(ctx, p, ns)
	if err == nil {
		err = g.h.system.CheckVersion(ctx, p.SessionName(), speaks)
	}
	if err == nil {
		err = g.redirect(g.h.system.Group, g.h.residency.RecordHolder(ctx, &n.Info, nodeName(p)))
	}
	if err == nil {
		err = g.redirect(n.Group, g.checkRollback(ctx, n, p))
	}
	if err == nil {
		err = g.redirect(n.Group, copyLimits(ctx, g.h.system, n, p.Spoke))
	}
	if err == nil {
		old, err = n.Engine.AwaitTurn(ctx, p.SessionName(), old)
		err = g.redirect(n.Group, err)
	}
	if err != nil {
		return nil, namespace.Ticket{}, namespace.Info{}, rights.Lease{}, err
	}
	s, t, info, lease, err := n.Engine.OpenSpeaking(ctx, p.SessionName(), speaks.Max, readOnly, old)
	if err != nil {
		return nil, t, info, lease, g.redirect(n.Group, err)
	}
	return s, t, info, lease, nil
}

// Resume continues a session at the namespace's present leader, if the spoke still has its grant.
func (g rpcHandler) Resume(ctx context.Context, p identity.Peer, ns string, t namespace.Ticket) (wire.Session, error) {
	n, _, err := g.authorize(ctx, p, ns)
	if err != nil {
		return nil, err
	}
	if err := g.checkRollback(ctx, n, p); err != nil {
		return nil, g.redirect(n.Group, err)
	}
	if g.isOutdated(n, t) {
		return nil, fabric.Fenced // the node asks for a new session, and is told to upgrade
	}
	s, err := n.Engine.Resume(ctx, p.SessionName(), t)
	if err != nil {
		return nil, g.redirect(n.Group, err)
	}
	return s, nil
}

// isOutdated reports whether a ticket's session was opened by a node that lacks the present cluster version.
func (g rpcHandler) isOutdated(n *serving.Namespace, t namespace.Ticket) bool {
	v, done := n.State.View()
	defer done()
	s, ok := namespace.GetSession(v, t.Session)
	return ok && serving.VersionOf(&s) < g.h.system.ClusterVersion()
}

// Content returns a session's access to blobs at this node, which need not lead the namespace.
func (g rpcHandler) Content(ctx context.Context, p identity.Peer, ns string, t namespace.Ticket) (transfer.Blobs, error) {
	n, _, err := g.authorize(ctx, p, ns)
	if err != nil {
		return nil, err
	}
	return n.Engine.Replica(p.SessionName(), t)
}

// Certify implements wire.Deps. It catches up first, so that a lagging node does not renew a revoked spoke.
func (g rpcHandler) Certify(ctx context.Context, r identity.Renewal) ([]byte, error) {
	p, err := g.h.ca.Applicant(r, cmp.Or(g.h.cfg.Absence.Duration, defaultAbsence))
	if err != nil {
		return nil, err
	}
	v, done, err := g.h.system.Synced(ctx)
	if err != nil {
		return nil, g.redirect(g.h.system.Group, err)
	}
	defer done()
	if s, ok := system.GetSpoke(v, p.Spoke); !ok || s.Revoked {
		return nil, &fabric.Error{Op: "renew", Code: fabric.Denied, Err: fmt.Errorf("spoke %s is revoked", p.Spoke)}
	}
	if err := residency.RefuseRevoked(v, nodeName(p)); err != nil {
		return nil, err
	}
	g.h.slog.Info("renewing a certificate", "node", p.SessionName())
	return g.h.ca.Sign(r.CSR, p.Spoke, p.Node)
}

// siteNamespaces adds to a site which namespaces its grants refer to, and which were removed.
func siteNamespaces(v kv.View, site *system.Site) {
	site.Removed = system.GetRemovals(v).Recent
	for _, g := range site.Grants {
		if n, _ := system.GetNamespace(v, g.Namespace); n.Generation > 0 {
			if site.Generations == nil {
				site.Generations = map[string]uint64{}
			}
			site.Generations[g.Namespace] = n.Generation
		}
	}
}
