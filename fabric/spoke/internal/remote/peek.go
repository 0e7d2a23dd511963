package remote

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
)

// Ask repeats a question through outages, until ctx or the session ends. Unlike a Resolver, it waits for no deferred op.
func (ss *Session) Ask(ctx context.Context, question func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(ss.Ctx, cancel)()
	for pause := time.Duration(0); ; {
		err := question(ctx)
		mayPass := fabric.CodeOf(err) == fabric.Unavailable || err != nil && ctx.Err() != nil
		if !mayPass {
			return err
		}
		if !env.Backoff(ctx, &pause) {
			return fabric.Unavailable
		}
	}
}

// PeekWhole returns an inode as the hub has committed it, with its inline content. It waits for no other node and caches
// nothing. The hub may grant R, which the node gives up at once when it is recalled, as after a lost reply.
func (ss *Session) PeekWhole(ctx context.Context, ino fabric.Ino) (state namespace.Inode, err error) {
	err = ss.Ask(ctx, func(ctx context.Context) error {
		_, states, err := ss.Hub.Acquire(ctx, []rights.Want{{Ino: ino, Right: rights.R, Urgent: true}})
		if len(states) > 0 {
			state = states[0]
		}
		return err
	})
	return state, err
}
