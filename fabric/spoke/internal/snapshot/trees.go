package snapshot

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/internal/catalogue"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
)

const (
	// cataloguePages limits the pages of a namespace's catalogues in memory, in bytes.
	cataloguePages = 64 << 20
	// damagePause is how long a damaged catalogue is left alone.
	damagePause = time.Minute
	// catalogueRequests is how many requests fetch a catalogue at once, and catalogueRequest the bytes that each asks for.
	catalogueRequests = 16
	catalogueRequest  = 2 << 20
	// maxSnapshotTrees is twice the portals that a hub can have.
	maxSnapshotTrees = 8192
)

// Deps are what trees are read with.
type Deps struct {
	*env.Env
	Meta *meta.Cache
	Page int // as in spoke.Config
	// Read reads from a catalogue's content.
	Read func(ctx context.Context, c *namespace.Content, p []byte, off int64) error
	// Prefetch starts to bring parts of a catalogue's content into the cache. All of them lie before end.
	Prefetch func(path string, c *namespace.Content, end int64, parts func(size int64) []content.Range)
	// Access asks the hub for records of access, and Records is how many of them the node copies.
	Access  func(context.Context, namespace.AccessQuery) (namespace.AccessPage, error)
	Records int
}

// Trees has the trees that the portals of a namespace show. They outlive a portal, which is replaced whenever the node hears from
// the hub. It is safe for concurrent use.
type Trees struct {
	Deps
	Guard       *Guard
	pages       *catalogue.Cache
	withdrawals *withdrawals

	mu       sync.Mutex // guards the fields below
	byNumber map[uint16][]*Tree
	count    int
}

// NewTrees returns an empty set.
func NewTrees(deps Deps) *Trees {
	return &Trees{Deps: deps, Guard: NewGuard(deps), pages: catalogue.NewCache(cataloguePages), withdrawals: &withdrawals{Deps: deps}}
}

// Get returns the tree that a portal shows.
func (set *Trees) Get(policy *fabric.Policy, path string) *Tree {
	set.mu.Lock()
	defer set.mu.Unlock()
	number := policy.SnapshotRoot.Snapshot()
	for _, t := range set.byNumber[number] {
		if t.Root == policy.SnapshotRoot && t.taken == policy.SnapshotTaken {
			return t
		}
	}
	if set.byNumber == nil || set.count == maxSnapshotTrees { // those that are still shown come back
		set.byNumber, set.count = map[uint16][]*Tree{}, 0
	}
	t := &Tree{set: set, Root: policy.SnapshotRoot, taken: policy.SnapshotTaken, path: path}
	set.byNumber[number] = append([]*Tree{t}, set.byNumber[number]...) // before an older snapshot of that number
	set.count++
	return t
}

// Containing returns a tree whose catalogue is in use and has an inode, or nil.
func (set *Trees) Containing(ctx context.Context, ino fabric.Ino) *Tree {
	for _, t := range set.of(ino) {
		if c := t.catalogue.Load(); c != nil && !t.damaged() {
			if e, err := c.Inode(ctx, ino); !t.failed(err) && e != nil {
				return t
			}
		}
	}
	return nil
}

// of returns the trees in an inode's snapshot. The list must not be changed.
func (set *Trees) of(ino fabric.Ino) []*Tree {
	if ino.Snapshot() == 0 {
		return nil
	}
	set.mu.Lock()
	defer set.mu.Unlock()
	return set.byNumber[ino.Snapshot()]
}

// Contents returns the contents of those files that a catalogue has, by their position in inos.
func (set *Trees) Contents(ctx context.Context, r Live, inos []fabric.Ino) map[int]namespace.Content {
	contents := map[int]namespace.Content{}
	var mu sync.Mutex
	var loads errgroup.Group
	loads.SetLimit(catalogueRequests) // each may wait for inline content
	for i, ino := range inos {
		if len(set.of(ino)) == 0 {
			continue
		}
		loads.Go(func() error {
			t := set.Containing(ctx, ino)
			if t == nil {
				return nil
			}
			if st, err := t.loadInode(ctx, r, ino); err == nil {
				mu.Lock()
				defer mu.Unlock()
				contents[i] = st.Content
			}
			return nil
		})
	}
	loads.Wait() // the caller asks the hub for what is missing
	return contents
}
