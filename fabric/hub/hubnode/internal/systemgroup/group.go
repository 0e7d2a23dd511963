// Package systemgroup is a hub node's end of the Raft group that stores the hub's nodes, spokes, portals and accounts. Package
// system has its state machine.
package systemgroup

import (
	"context"
	"errors"
	"fmt"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/raftgroup"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/system"
)

// ErrHandover ends a node's service when the operator has asked for a planned switch.
var ErrHandover = errors.New("the hub is handing over to its standby")

// Group is the system group. Methods without a context read this node's replica, which may lag.
type Group struct {
	*raftgroup.Group              // nil until the node has opened it
	Self             string       // this node's ID, from then on
	Vault            system.Vault // likewise

	cfg       *config.Hub
	host      host.Host
	markDir   func(uint32) error // as host.DataDir.Mark; may be nil
	proposals proposals
}

// New returns a Group that is not open yet. mark is the data directory's.
func New(cfg *config.Hub, h host.Host, mark func(uint32) error) *Group {
	return &Group{cfg: cfg, host: h, markDir: mark}
}

// Now returns the time for a command.
func (sg *Group) Now() fabric.Time { return fabric.Time(sg.host.Now().UnixNano()) }

// RandomBytes returns bytes for a secret or an ID that a command stores.
func (sg *Group) RandomBytes(purpose string, n int) []byte { return sg.host.RandomBytes(purpose, n) }

// Apply is the group's state machine.
func (sg *Group) Apply(v kv.View, index uint64, cmd []byte) []byte {
	result := system.Apply(v, index, cmd)
	sg.MarkFor(system.Level(v)) // at once, because the next command may need the version
	sg.proposals.applied(cmd, result)
	return result
}

// commit proposes a command and returns its result, also across a change of leader. It proposes again only if the replica
// has caught up without applying the command. A command that a snapshot has hidden is thus applied twice, which at worst
// costs a token another use.
func (sg *Group) commit(ctx context.Context, cmd []byte) ([]byte, error) {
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

// Change commits a command in the system group. Until the hub serves, it takes only those that get it there.
func (sg *Group) Change(ctx context.Context, op string, c system.Command) (system.Result, error) {
	prepare := sg.EnsureVersion
	if c.SetMember != nil || c.RemoveMember != "" || c.Raise != 0 { // every release can apply these
		prepare = sg.startNewHub
	}
	if err := prepare(ctx); err != nil {
		return system.Result{}, fmt.Errorf("%s: %w", op, err)
	}
	if c.Wall == 0 {
		c.Wall = sg.Now()
	}
	if c.SetSpoke != nil {
		c.SetSpoke = c.SetSpoke.Plain()
	}
	p, err := sg.commit(ctx, sg.Sealed(c).Encode())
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

// Synced returns the system group's state, including everything committed before the call.
func (sg *Group) Synced(ctx context.Context) (kv.View, func(), error) {
	if err := sg.Sync(ctx); err != nil {
		return nil, nil, err
	}
	v, done := sg.Local()
	return v, done, nil
}

// Local returns this node's replica, with its secrets opened.
func (sg *Group) Local() (kv.View, func()) {
	v, done := sg.State.View()
	return system.Opened(v, sg.Vault), done
}
