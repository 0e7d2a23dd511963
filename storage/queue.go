package storage

import "context"

// QueueWatcher is told when a Fetch or FetchRange has to wait behind other transfers before it is
// sent. Meanwhile the caller may fetch some of the blobs with a more urgent class.
type QueueWatcher interface {
	// Queued is called when the transfer begins to wait.
	Queued()
	// Dequeued is called when the wait is over. It returns the blobs that are still wanted; for
	// FetchRange, that is the root or nothing.
	Dequeued() []Ref
}

type queueWatcherKey struct{}

// WithQueueWatcher returns a context for one Fetch or FetchRange that carries w.
func WithQueueWatcher(ctx context.Context, w QueueWatcher) context.Context {
	return context.WithValue(ctx, queueWatcherKey{}, w)
}

// QueueWatcherOf returns the watcher that ctx carries, or nil.
func QueueWatcherOf(ctx context.Context) QueueWatcher {
	w, _ := ctx.Value(queueWatcherKey{}).(QueueWatcher)
	return w
}
