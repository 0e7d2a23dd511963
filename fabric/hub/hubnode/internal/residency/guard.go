// Package residency keeps namespaces from the spokes that a rule bars, records which nodes have had them, and follows their
// purges. The rules and the records are in the system group.
package residency

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/systemgroup"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/fabric/wire"
)

const (
	// maxVerdicts bounds the cache of verdicts.
	maxVerdicts = 1 << 16
	// historyTime is how long a spoke's call waits for the bucket to take a copy of a record.
	historyTime = 3 * time.Second
)

// ParseNodeName splits the name of a session's node.
func ParseNodeName(name string) (n system.NodeName) {
	n.Spoke, n.Node, _ = strings.Cut(name, "/")
	return n
}

// Deps are the dependencies of a Guard.
type Deps struct {
	System *systemgroup.Group
	// CopyToBucket saves a committed command for restores.
	CopyToBucket func(context.Context, system.Command) error
	Slog         *slog.Logger
}

// Guard decides which spoke nodes may have a namespace. It records a node as a holder before the node gets a session.
type Guard struct {
	deps     Deps
	verdicts verdicts
}

// NewGuard returns a Guard. It uses none of its dependencies yet.
func NewGuard(deps Deps) *Guard { return &Guard{deps: deps} }

// verdicts caches the results of Verdict for one index of the system group, since each message needs one.
type verdicts struct {
	mu    sync.Mutex // guards the fields below
	index uint64
	known map[system.Place]error
}

// Verdict returns Denied if this node's replica says that a node is revoked, or barred from a namespace.
func (g *Guard) Verdict(n system.NodeName, ns string) error {
	c := &g.verdicts
	at := system.Place{Namespace: ns, NodeName: n}
	c.mu.Lock()
	defer c.mu.Unlock()
	if index := g.deps.System.State.Applied(); c.known == nil || index != c.index || len(c.known) >= maxVerdicts {
		c.index = index
		c.known = map[system.Place]error{}
	}
	err, ok := c.known[at]
	if !ok {
		v, done := g.deps.System.Local()
		defer done()
		err = RefuseRevoked(v, n)
		if s, joined := system.GetSpoke(v, n.Spoke); err == nil && joined && system.Barred(v, ns, &s) {
			err = &fabric.Error{Op: "namespace " + ns, Code: fabric.Denied, Err: wire.ErrBarred}
		}
		c.known[at] = err
	}
	return err
}

// RefuseRevoked returns Denied if a node is revoked.
func RefuseRevoked(v kv.View, name system.NodeName) error {
	if n, _ := system.GetSpokeNode(v, name); n.Revoked != 0 {
		return &fabric.Error{Op: "node " + name.String(), Code: fabric.Denied, Err: errors.New("it is revoked")}
	}
	return nil
}

// Barred reports whether a spoke has had a namespace that it is now barred from.
func (g *Guard) Barred(spoke, ns string) bool {
	v, done := g.deps.System.Local()
	defer done()
	r, _ := system.GetRule(v, ns)
	p, _ := system.GetPlacement(v, r.ID, spoke)
	return p.Barred != 0
}

// Purging reports whether the hub waits for a node to confirm the purge of a namespace that it has had.
func (g *Guard) Purging(node system.NodeName, ns string) bool {
	v, done := g.deps.System.Local()
	defer done()
	r, _ := system.GetRule(v, ns)
	s, _ := system.GetSpoke(v, node.Spoke)
	holder, known := system.GetHolder(v, r.ID, node)
	return known && holder.Purged == 0 && hasGrant(&s, ns) && system.Barred(v, ns, &s)
}

// BarredAnywhere reports whether any rule bars a spoke.
func BarredAnywhere(v kv.View, s *system.Spoke) bool {
	for r := range system.Rules(v) {
		if r.Rule.Bars(s.Labels) != "" {
			return true
		}
	}
	return false
}

// Record commits a record that a spoke's call has caused. It also copies it to the bucket for restores, but the spoke does
// not depend on that.
func (g *Guard) Record(ctx context.Context, op string, change system.ResidencyChange) error {
	c := system.Command{Wall: g.deps.System.Now(), Residency: &change}
	if _, err := g.deps.System.Change(ctx, op, c); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, historyTime)
	defer cancel()
	if err := g.deps.CopyToBucket(ctx, c); err != nil {
		g.deps.Slog.Warn("cannot copy a record to the bucket", "of", op, "err", err)
	}
	return nil
}

// RecordHolder records that a node gets a namespace, unless that is known.
func (g *Guard) RecordHolder(ctx context.Context, info *namespace.Info, node system.NodeName) error {
	v, done := g.deps.System.Local()
	holder, known := system.GetHolder(v, info.ID, node)
	needed := node.Spoke != system.HomeSpoke && (!known || holder.Settled() || holder.Remains != system.Remains{})
	if done(); !needed {
		return nil
	}
	at := system.Place{Namespace: info.Name, ID: info.ID, NodeName: node}
	if err := g.Record(ctx, "record where a namespace goes", system.ResidencyChange{Hold: &at}); err != nil {
		return err
	}
	return g.Verdict(node, info.Name) // the rule may have come first
}

// RecordSessions records the nodes whose sessions are older than the records.
func (g *Guard) RecordSessions(ctx context.Context, info *namespace.Info, sessions []namespace.Session) error {
	for _, s := range sessions {
		v, done := g.deps.System.Local()
		_, known := system.GetHolder(v, info.ID, ParseNodeName(s.Node))
		if done(); known {
			continue
		}
		if err := g.RecordHolder(ctx, info, ParseNodeName(s.Node)); err != nil && fabric.CodeOf(err) != fabric.Denied {
			return err
		}
	}
	return nil
}
