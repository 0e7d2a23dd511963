package meta

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
)

// inflight counts what is in flight for each file, besides commands.
type inflight struct {
	closes        env.Counts[fabric.Ino] // reports that the file is no longer open here
	invalidations env.Counts[fabric.Ino] // observer invalidations that an ack waits for
	acks          env.Counts[fabric.Ino] // acks that give up all rights to a file that is open here
	begun, ended  uint64                 // commands and publishes so far
}

func newInflight() inflight {
	type counts = env.Counts[fabric.Ino]
	return inflight{closes: counts{}, invalidations: counts{}, acks: counts{}}
}

// BeginCommand records a command that is about to be sent. FinishCommand must follow.
func (c *Cache) BeginCommand(ops []namespace.Op) *names.Flight {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.inflight.begun++
	return c.names.BeginFlight(ops)
}

// BeginChange is BeginCommand for a command that must not overtake related deferred ops, and waits for those. FinishCommand must
// follow even if it fails.
func (c *Cache) BeginChange(ctx context.Context, ops []namespace.Op) (*names.Flight, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.inflight.begun++
	t := c.names.BeginFlight(ops)
	return t, c.awaitDeferredLocked(ctx, c.beforeCommandLocked(ops, t))
}

// beforeCommandLocked is Log.Before for a command. If it is unknown what the command touches, it follows all ops.
func (c *Cache) beforeCommandLocked(ops []namespace.Op, t *names.Flight) oplog.Point {
	inos, ok := c.names.Touched(t)
	if !ok {
		return c.ops.All()
	}
	for _, op := range ops {
		switch op := op.(type) {
		case *namespace.Make:
			inos = append(inos, op.Dir)
		case *namespace.Lock:
			inos = append(inos, op.Ino)
		case *namespace.Unlock:
			inos = append(inos, op.Ino)
		case *namespace.CacheLock:
			inos = append(inos, op.Ino)
		case *namespace.NextCookie:
			inos = append(inos, op.Dir)
		case *namespace.TestLock:
			inos = append(inos, op.Ino)
		case *namespace.DropHold:
			inos = append(inos, op.Inos...)
		case *namespace.ReturnLock:
			inos = append(inos, op.Ino)
		case *namespace.Ordered, *namespace.Follows, *namespace.Reserve:
		default:
			if len(namespace.Subjects(op)) == 0 {
				return c.ops.All()
			}
		}
	}
	return c.ops.Before(inos...)
}

// AcceptGrants records the rights that came with the result of a command.
func (c *Cache) AcceptGrants(ss *Session, grants []rights.Grant) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ss.acceptLocked(grants...)
}

// FinishCommand applies the result of a command to the cache. res is nil if the command has no known result.
func (c *Cache) FinishCommand(ss *Session, t *names.Flight, ops []namespace.Op, res *namespace.Result) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var results []namespace.OpResult
	if res != nil {
		results = res.Ops
	}
	c.names.FinishFlight(ss.state.Session, t, results)
	if ss == c.sess {
		for i := range min(len(ops), len(results)) {
			c.guesses.NoteResult(ops[i], &results[i])
		}
	}
	c.inflight.ended++
	c.mu.Broadcast()
}

// BeginRequest returns once the hub has the deferred ops that a question about some inodes must follow. If the question overtakes
// other ops, the caller must check the reply with Behind.
func (c *Cache) BeginRequest(ctx context.Context, inos []fabric.Ino) (overtakes bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := c.ops.All()
	err = c.awaitDeferredLocked(ctx, c.ops.Before(inos...))
	return !c.ops.Reached(all), err
}

// Behind reports whether a reply has attributes that a deferred op changes, and returns those of the ops that the hub still lacks.
func (c *Cache) Behind(ss *Session, reply []*fabric.Attr) (ops oplog.Point, behind bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, a := range reply {
		if last := c.ops.LastOf(a.Ino); last != 0 {
			ops = append(ops, last)
		}
		behind = behind || len(ops) > 0 || a.Iver < ss.state.NewestVersion(a.Ino)
	}
	return ops, behind
}
