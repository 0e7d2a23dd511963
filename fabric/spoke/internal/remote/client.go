// Package remote sends a spoke's questions and commands to the hub, and puts the answers into the metadata cache.
//
// The invariant: a command keeps its slot and sequence number through all retries, so it takes effect exactly once, and no request
// overtakes a related deferred op. See "Exactly-once commands" in docs/internals/coherence.md.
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
	"github.com/spokefs/spokefs/fabric/startlist"
	"github.com/spokefs/spokefs/fabric/survey"
)

// Hub is a session with one namespace at the hub. Acquire, Lookup, List and Apply may wait for other nodes. Errors
// carry a fabric.Code: Fenced means that the session is gone for good, and Unavailable that the call may be retried.
type Hub interface {
	// Renew extends the lease. dropped confirms that everything cached in earlier terms is gone, also from kernels.
	// open lists the files that are open here, which a new leader does not know yet.
	Renew(ctx context.Context, dropped fabric.Term, open []fabric.Ino) (rights.Lease, error)
	// Acquire returns a grant (possibly empty) and the inode for each want, in order. An inode that is gone has Ino 0.
	// If the reply would be too long it covers only a prefix of w, at least one want, and the caller asks again for the
	// rest.
	Acquire(ctx context.Context, w []rights.Want) ([]rights.Grant, []namespace.Inode, error)
	// Lookup follows path from dir. It grants D on each directory passed and R on each inode met, where that needs no
	// waiting. The first Found is dir itself, without a Name and with Ino 0 if it is gone. One Found per component
	// follows, up to the end of the path, the first missing name or the first non-directory. If the path ends at a
	// file, the reply includes its first want bytes.
	Lookup(ctx context.Context, dir fabric.Ino, path []string, want int) ([]rights.Grant, []namespace.Found, error)
	// List returns at most n entries from a position on, with R where it can be granted. eof means that no entry
	// follows.
	List(ctx context.Context, dir fabric.Ino, from fabric.Pos, n int) (grants []rights.Grant, page []namespace.Dirent, eof bool, err error)
	// Peek returns attributes and content roots without granting a right.
	Peek(ctx context.Context, inos []fabric.Ino) ([]namespace.Inode, error)
	// Access returns the latest permissions and places of inodes, without granting a right. Release 0.6.0 returns Unsupported.
	Access(ctx context.Context, q namespace.AccessQuery) (namespace.AccessPage, error)
	// Survey lists the published files of a tree, without granting a right. Release 0.6.0 returns Unsupported.
	Survey(ctx context.Context, q survey.Query) (survey.Page, error)
	// FindStart returns the start list that a job seems to follow, if any, and AddStart offers one to other nodes. Release 0.6.0
	// returns Unsupported.
	FindStart(ctx context.Context, q startlist.Query) (startlist.Answer, error)
	AddStart(ctx context.Context, l startlist.List) error
	// Release gives rights back without a recall. A grant with Right 0 reports that the file is no longer open here.
	Release(ctx context.Context, g []rights.Grant) error
	// Events streams recalls and notices until ctx or the session ends. If the stream breaks, the caller opens it again
	// and the hub repeats the unacknowledged recalls.
	Events(ctx context.Context) iter.Seq2[rights.Message, error]
	Ack(ctx context.Context, a []rights.Ack) error
	// Apply executes a command exactly once. After Unavailable, send the same command again. It also returns the rights
	// that the command granted, such as W on a new file.
	Apply(ctx context.Context, c namespace.Command) ([]rights.Grant, namespace.Result, error)
	// Await replaces the list of locks that this node waits for on an inode. The hub sends an event when one may be
	// available. A new leader must be told again.
	Await(ctx context.Context, ino fabric.Ino, locks []fabric.Lock) error
	// StatFS returns the namespace's usage, within the quotas that apply to dir.
	StatFS(ctx context.Context, dir fabric.Ino) (fabric.Usage, error)
	// Close ends the session cleanly.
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
