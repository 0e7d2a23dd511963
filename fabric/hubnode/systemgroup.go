package hubnode

import (
	"context"
	"fmt"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/adminop"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/raftgroup"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/system"
)

// systemGroup is the Raft group that stores the hub's nodes, spokes, portals and accounts. Every command goes through
// change, so none is committed below the cluster version that it needs. Methods without a context read this node's replica,
// which may lag.
type systemGroup struct {
	*env

	*raftgroup.Group // nil until the node has opened it
	// sessionsSupport returns an error unless all live sessions support a cluster version.
	sessionsSupport func(ctx context.Context, version uint32) error
	proposals       proposals
}

// apply is the group's state machine.
func (sg *systemGroup) apply(v kv.View, index uint64, cmd []byte) []byte {
	result := system.Apply(v, index, cmd)
	sg.markFor(system.Level(v)) // at once, because the next command may need the version
	sg.proposals.applied(cmd, result)
	return result
}

// commit proposes a command and returns its result, also across a change of leader. It proposes again only if the replica
// has caught up without applying the command. A command that a snapshot has hidden is thus applied twice, which at worst
// costs a token another use.
func (sg *systemGroup) commit(ctx context.Context, cmd []byte) ([]byte, error) {
	p := sg.proposals.add(cmd)
	defer sg.proposals.remove(p)
	for {
		result, err := sg.Propose(ctx, cmd)
		if fabric.CodeOf(err) != fabric.Unknown || ctx.Err() != nil || sg.Sync(ctx) != nil {
			return result, err
		}
		if result, ok := sg.proposals.result(p); ok {
			return result, nil
		}
	}
}

// change commits a command in the system group, first raising the cluster version if the command needs that.
func (sg *systemGroup) change(ctx context.Context, op string, c system.Command) (system.Result, error) {
	if err := sg.applyInitialVersion(ctx); err != nil {
		return system.Result{}, fmt.Errorf("%s: %w", op, err)
	}
	if err := sg.raiseVersion(ctx, c.Needs()); err != nil {
		return system.Result{}, fmt.Errorf("%s: %w", op, err)
	}
	if c.Wall == 0 {
		c.Wall = sg.now()
	}
	if c.SetSpoke != nil {
		c.SetSpoke = c.SetSpoke.Plain()
	}
	p, err := sg.commit(ctx, c.Encode())
	if err != nil {
		return system.Result{}, err
	}
	if len(p) == 0 { // it came after the seal
		return system.Result{}, &fabric.Error{Op: op, Code: fabric.Unavailable, Err: ErrHandover}
	}
	r, err := system.DecodeResult(p)
	if err == nil {
		err = r.Err(op)
	}
	return r, err
}

// view returns the system group's state, including everything committed before the call.
func (sg *systemGroup) view(ctx context.Context) (kv.View, func(), error) {
	if err := sg.Sync(ctx); err != nil {
		return nil, nil, err
	}
	v, done := sg.State.View()
	return v, done, nil
}

// localView returns this node's replica.
func (sg *systemGroup) localView() (kv.View, func()) { return sg.State.View() }

// forAdmin returns the group as the packages of admin operations see it.
func (sg *systemGroup) forAdmin() adminop.System {
	return adminop.System{
		Local: sg.localView, Synced: sg.view, Change: sg.change, RaiseVersion: sg.raiseVersion,
		Now: sg.now, RandomBytes: sg.deps.RandomBytes,
	}
}

// admitted reports whether this node's replica has a spoke that is not revoked.
func (sg *systemGroup) admitted(spoke string) bool {
	v, done := sg.State.View()
	defer done()
	s, ok := system.GetSpoke(v, spoke)
	return ok && !s.Revoked
}

// grantsRoot reports whether a spoke may act as root in a namespace.
func (sg *systemGroup) grantsRoot(spoke, ns string) bool {
	v, done := sg.State.View()
	defer done()
	s, _ := system.GetSpoke(v, spoke)
	grant, ok := s.Granted(ns)
	return ok && grant.UIDs.Has(0)
}

// promotions returns how many promotions of a standby have led to this hub.
func (sg *systemGroup) promotions() uint64 {
	v, done := sg.State.View()
	defer done()
	return system.Promotions(v)
}

// checkNameIsFree returns Exist if the hub has a node of that name. It comes before the token is used up, so that the join
// can be repeated with another name.
func (sg *systemGroup) checkNameIsFree(ctx context.Context, name string) error {
	v, done, err := sg.view(ctx)
	if err != nil {
		return err
	}
	defer done()
	for other := range system.Members(v) {
		if other.Name == name {
			return &fabric.Error{Op: "join hub", Code: fabric.Exist, Err: fmt.Errorf("another node is called %s", name)}
		}
	}
	return nil
}
