package caller

import (
	"context"
	"time"
)

// Waiting reports whether the client of a request still waits for the reply, and has shown that within the given time. The
// spoke asks before a change starts, and while the change is on its way to the hub. It passes the time since it last regained
// its lease, because a client may have moved to another node during an outage without closing its connection.
//
// It must be safe for concurrent use, also after the request has ended.
type Waiting func(within time.Duration) bool

// WaitingKey is the context key of a Waiting. Front ends set it for clients on other machines.
type WaitingKey struct{}

// WithWaiting returns a context whose changes are made only while w holds. With nil, they do not depend on a client.
func WithWaiting(ctx context.Context, w Waiting) context.Context {
	return context.WithValue(ctx, WaitingKey{}, w)
}

// WaitingOf returns nil if only the end of ctx tells that the caller has gone.
func WaitingOf(ctx context.Context) Waiting {
	w, _ := ctx.Value(WaitingKey{}).(Waiting)
	return w
}
