package hubnode

import (
	"context"
	"errors"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/fabric/wire"
)

func copyRecord(p identity.Peer, c wire.JournalCopy) *system.JournalCopy {
	p.Node = c.Node
	return &system.JournalCopy{Node: p.SessionName(), Namespace: c.Namespace, Serial: c.Serial, Keeper: c.Keeper}
}

// JournalCopy checks or records which node has the copy of a journal. Only the journal's own node can name that node, and
// only the named node can report the copy as published.
func (g rpcHandler) JournalCopy(ctx context.Context, p identity.Peer, c wire.JournalCopy) error {
	record := copyRecord(p, c)
	switch {
	case c.Action == wire.CopyCheck:
		return g.mayStandIn(ctx, p, c)
	case c.Action == wire.CopyPermit:
		return g.mayKeep(ctx, p, c)
	case c.Action == wire.CopyDone:
		if err := g.checkCurrent(ctx, p, c); err != nil {
			return err
		}
		record.Serial, record.Keeper = c.Serial+1, "" // as its node would withdraw it
	case c.Action != wire.CopyRecord || c.Node != p.Node:
		return fabric.Invalid
	case c.Keeper == "" && g.h.residency.Barred(p.Spoke, c.Namespace): // so that the keeper can delete the copy
	default:
		if _, readOnly, err := g.authorize(ctx, p, c.Namespace); err != nil {
			return err
		} else if readOnly && c.Keeper != "" {
			return fabric.ReadOnly
		}
	}
	_, err := g.h.system.Change(ctx, "record the copy of a journal", system.Command{SetJournalCopy: record})
	return g.redirect(g.h.system.Group, err)
}

// mayKeep answers CopyPermit.
func (g rpcHandler) mayKeep(ctx context.Context, p identity.Peer, c wire.JournalCopy) error {
	if _, readOnly, err := g.authorize(ctx, p, c.Namespace); err != nil {
		return err
	} else if readOnly {
		return fabric.ReadOnly
	}
	keeper := p
	keeper.Node = c.Keeper
	v, done := g.h.system.State.View()
	node, _ := system.GetSpokeNode(v, nodeName(keeper))
	done()
	if node.Revoked != 0 {
		return &fabric.Error{Op: "journal copy", Code: fabric.Precondition, Err: errors.New("that node is revoked")}
	}
	return nil
}

// checkCurrent returns NotExist unless p keeps the current copy.
func (g rpcHandler) checkCurrent(ctx context.Context, p identity.Peer, c wire.JournalCopy) error {
	v, done, err := g.h.system.Synced(ctx)
	if err != nil {
		return g.redirect(g.h.system.Group, err)
	}
	defer done()
	if c.Keeper != p.Node || !copyRecord(p, c).Current(v) {
		return &fabric.Error{Op: "journal copy", Code: fabric.NotExist, Err: errors.New("it is not the current one")}
	}
	return nil
}

// mayStandIn also returns Locked while the copy's node has a session, which a new one would end.
func (g rpcHandler) mayStandIn(ctx context.Context, p identity.Peer, c wire.JournalCopy) error {
	if err := g.checkCurrent(ctx, p, c); err != nil {
		return err
	}
	n, _, err := g.authorize(ctx, p, c.Namespace)
	if fabric.CodeOf(err) == fabric.NotExist { // this node does not serve it yet, which must not look like an old copy
		return fabric.Unavailable
	} else if err != nil {
		return err
	}
	v, done := n.State.View()
	defer done()
	for s := range namespace.Sessions(v) {
		if s.Node == copyRecord(p, c).Node {
			n.Engine.ExpireIfSilent(s.ID)
			return &fabric.Error{Op: "journal copy", Code: fabric.Locked, Err: errors.New("its node has a session")}
		}
	}
	return nil
}

// OpenStandIn implements wire.JournalCopies. The copy must still be current once the session is open, because only from
// then on can its node not publish. If it is not, the session is left to expire.
func (g rpcHandler) OpenStandIn(
	ctx context.Context, p identity.Peer, speaks fabric.Versions, c wire.JournalCopy,
) (s wire.Session, t namespace.Ticket, info namespace.Info, lease rights.Lease, err error) {
	if err = g.mayStandIn(ctx, p, c); err == nil {
		lost := p
		lost.Node = c.Node
		s, t, info, lease, err = g.Open(ctx, lost, speaks, c.Namespace, namespace.Ticket{})
	}
	if err == nil {
		err = g.checkCurrent(ctx, p, c)
	}
	if err != nil {
		return nil, namespace.Ticket{}, namespace.Info{}, rights.Lease{}, err
	}
	s.(*hub.Session).MarkStandIn()
	g.h.slog.Info("a node stands in for a lost one, to publish its journal",
		"node", p.SessionName(), "lost", c.Node, "namespace", c.Namespace)
	return s, t, info, lease, nil
}
