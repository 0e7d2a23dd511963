// Package remote sends a spoke's questions and commands to the hub, and puts the answers into the metadata cache.
//
// The invariant: a command keeps its slot and sequence number through all retries, so it takes effect exactly once, and no request
// overtakes a related deferred op. See "Exactly-once commands" in docs/design/coherence.md.
package remote

import (
	"context"
	"iter"
	"sync"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/journaling"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locktable"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
)

// Hub repeats spoke.Hub, which describes the calls. That type is released, and this package cannot import its package.
type Hub interface {
	Renew(ctx context.Context, dropped fabric.Term, open []fabric.Ino) (rights.Lease, error)
	Acquire(ctx context.Context, w []rights.Want) ([]rights.Grant, []namespace.Inode, error)
	Lookup(ctx context.Context, dir fabric.Ino, path []string, want int) ([]rights.Grant, []namespace.Found, error)
	List(ctx context.Context, dir fabric.Ino, from fabric.Pos, n int) ([]rights.Grant, []namespace.Dirent, bool, error)
	Peek(ctx context.Context, inos []fabric.Ino) ([]namespace.Inode, error)
	Release(ctx context.Context, g []rights.Grant) error
	Events(ctx context.Context) iter.Seq2[rights.Message, error]
	Ack(ctx context.Context, a []rights.Ack) error
	Apply(ctx context.Context, c namespace.Command) ([]rights.Grant, namespace.Result, error)
	Await(ctx context.Context, ino fabric.Ino, locks []fabric.Lock) error
	StatFS(ctx context.Context, dir fabric.Ino) (fabric.Usage, error)
	Close(ctx context.Context) error
}

// Client talks to the hub in the current session. Its exported fields do not change.
type Client struct {
	*env.Env
	Meta    *meta.Cache
	Journal *journaling.Journal
	Chunks  *cache.Store
	Locks   *locktable.Current

	Namespace string
	Page      int // as in spoke.Config
	// MayPrefetch returns an error while nothing may be fetched before a client asks for it.
	MayPrefetch func() error

	mu      sync.Mutex // guards current; taken before the metadata cache's lock
	current *Session
}
