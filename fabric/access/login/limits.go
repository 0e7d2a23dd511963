package login

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/keylimit"
)

// Limits of a request, in bytes. Longer names and secrets are refused without a look at them.
const (
	MaxName   = 63
	MaxSecret = 1024
)

// Refusal is the error of a failed sign-in. It unwraps to fabric.Denied.
type Refusal struct {
	Reason     string        // for the log; clients are not told
	RetryAfter time.Duration // if not 0, there were too many failures and the secret was not checked
}

// Error implements error.
func (r *Refusal) Error() string { return r.Reason }

// Unwrap returns fabric.Denied.
func (r *Refusal) Unwrap() error { return fabric.Denied }

// RetryAfter returns how long a client must wait if err is the result of too many failures, and otherwise 0.
func RetryAfter(err error) time.Duration {
	if r, ok := errors.AsType[*Refusal](err); ok {
		return r.RetryAfter
	}
	return 0
}

func tooManyFailures(wait time.Duration) *Refusal {
	wait = wait.Truncate(time.Second) + time.Second
	return &Refusal{Reason: fmt.Sprintf("too many failed sign-ins; try again in %v", wait), RetryAfter: wait}
}

// Limits counts failed sign-ins. Spokes and hub nodes each have their own, because a hub does not trust its spokes.
type Limits struct{ perSpoke, perAddress, perUser keylimit.Limiter }

// NewLimits returns limits that have seen no failure.
func NewLimits() *Limits {
	return &Limits{
		perSpoke:   keylimit.Limiter{Burst: 200, Every: 500 * time.Millisecond},
		perAddress: keylimit.Limiter{Burst: 10, Every: 6 * time.Second},
		perUser:    keylimit.Limiter{Burst: 20, Every: 30 * time.Second},
	}
}

// Attempt runs check unless there have been too many failures, and counts a failure if check returns a Refusal. spoke is
// empty at a spoke. Tokens cannot be guessed, so they do not count against their user.
func (l *Limits) Attempt(ctx context.Context, spoke string, r Request, now time.Time, check func() error) error {
	all := []allowance{{&l.perAddress, spoke + addressKey(r.From)}}
	if spoke != "" {
		all = append(all, allowance{&l.perSpoke, spoke})
	}
	if !r.IsToken() {
		all = append(all, allowance{&l.perUser, r.User[:min(len(r.User), MaxName+1)]})
	}
	return attemptWithin(ctx, all, now, check)
}

// allowance is one key of a limiter.
type allowance struct {
	limiter *keylimit.Limiter
	key     string
}

// attemptWithin runs check as an attempt of each allowance. They are always in one order, so waiters cannot deadlock.
func attemptWithin(ctx context.Context, all []allowance, now time.Time, check func() error) (result error) {
	if len(all) == 0 {
		return check()
	}
	wait, err := all[0].limiter.Attempt(ctx, all[0].key, now, func() (failed bool) {
		result = attemptWithin(ctx, all[1:], now, check)
		refusal, refused := errors.AsType[*Refusal](result)
		return refused && refusal.RetryAfter == 0
	})
	if wait > 0 {
		return tooManyFailures(wait)
	}
	return cmp.Or(err, result)
}

// addressKey bounds the key of an address, which a spoke may have made up.
func addressKey(from string) string {
	network := keylimit.Network(from)
	return " " + network[:min(len(network), 64)]
}
