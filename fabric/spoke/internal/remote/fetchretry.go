package remote

import (
	"context"
	"errors"
	"time"

	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/internal/waits"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer/wanlimit"
)

// FetchRetry paces the attempts of a call whose content cannot be fetched for the moment: the hub is changing its
// leader or is unreachable, its bucket is down, or the session was lost during the fetch.
type FetchRetry struct {
	Limit         time.Duration // 0: retry until the context ends
	pause, waited time.Duration
	wait          waits.Wait // from the first failure on
}

// End must follow the last attempt. r can then be used again.
func (r *FetchRetry) End() {
	r.wait.End()
	*r = FetchRetry{Limit: r.Limit}
}

// Again waits before the next attempt and returns nil, or returns the error with which to give up.
func (r *FetchRetry) Again(ctx context.Context, cl *Client, err error) error {
	transient := errors.Is(err, storage.ErrUnavailable) || errors.Is(err, storage.ErrDenied) && env.SessionLost(err) ||
		errors.Is(err, wanlimit.ErrBudgetSpent) && wanlimit.IsEssential(ctx) // it had joined a client's fetch
	if !transient || cl.Ctx.Err() != nil || r.Limit > 0 && r.waited >= r.Limit {
		return err
	}
	if !r.wait.Begun() {
		r.wait = cl.Waits.Begin("content that the hub cannot deliver")
	}
	r.waited += max(r.pause, env.RetryPause)
	if !env.Backoff(ctx, &r.pause) {
		return env.ContextError(ctx)
	}
	return nil
}

// Refetch repeats a call under a FetchRetry with the given limit.
func (cl *Client) Refetch(ctx context.Context, limit time.Duration, call func() error) error {
	attempts := FetchRetry{Limit: limit}
	defer attempts.End()
	for {
		err := call()
		if err == nil {
			return nil
		}
		if err := attempts.Again(ctx, cl, err); err != nil {
			return err
		}
	}
}
