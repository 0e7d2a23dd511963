// Package surveys answers the nodes that follow trees. It keeps each tree's last list, so that any number of nodes cost one walk.
package surveys

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/survey"
)

const (
	// A list is reused for this long, and for restPerName more for each name. A walk then takes a few percent of a core.
	leastRest, restPerName = 200 * time.Millisecond, 200 * time.Microsecond
	// Trees from this size on are walked one at a time, so that they cannot keep smaller ones waiting.
	largeTree = 50_000
	// maxSmallWalks is how many other trees are walked at once.
	maxSmallWalks = 4
	// maxBytes bounds the lists that are kept, apart from the newest. Each also counts overhead bytes.
	maxBytes, overhead = 128 << 20, 1 << 10
	// maxTreeText bounds the bytes of a tree's path and patterns.
	maxTreeText = 64 << 10
)

// Service answers for one namespace. It is safe for concurrent use.
type Service struct {
	view         func(read func(kv.View))
	now          func() fabric.Instant
	small, large chan struct{} // one slot for each walk

	mu    sync.Mutex       // guards the fields below, and tree.asked and tree.bytes
	trees map[string]*tree // by root, path and patterns
	bytes int              // the sum of their bytes
}

// tree is the result of the last walk of one tree.
type tree struct {
	asked fabric.Instant // when a node last asked for it
	bytes int            // what it counts against maxBytes

	turn     chan struct{} // is held to use the fields below
	walked   fabric.Instant
	revision namespace.Revision // of the state that was walked
	names    int                // that the walk has looked at
	list     []byte             // the encoded files
	digest   uint64             // of list; 0 before the first walk
	err      error              // the answer until the next walk
}

// New returns a Service that reads the committed state through view.
func New(view func(read func(kv.View)), now func() fabric.Instant) *Service {
	return &Service{
		view: view, now: now, small: make(chan struct{}, maxSmallWalks), large: make(chan struct{}, 1), trees: map[string]*tree{},
	}
}

// Answer returns the next page for a query. It returns NotExist if the tree's path leads nowhere.
func (s *Service) Answer(ctx context.Context, q survey.Query) (survey.Page, error) {
	key := fmt.Sprintf("%d %q %q %q", q.Root, q.Path, q.Include, q.Exclude)
	if len(key) > maxTreeText {
		return survey.Page{}, fabric.TooBig
	}
	t := s.treeOf(key)
	if err := take(ctx, t.turn); err != nil {
		return survey.Page{}, err
	}
	defer func() { <-t.turn }()
	isReading := q.Known == t.digest && q.Have < int64(len(t.list)) // a new list would make the caller start over
	if !isReading && s.isOutdated(t) {
		if err := s.refresh(ctx, t, q.Tree); err != nil {
			return survey.Page{}, err
		}
		s.account(key, t)
	}
	rest := t.list
	if q.Known == t.digest {
		rest = rest[min(max(q.Have, 0), int64(len(rest))):]
	}
	return survey.Page{Digest: t.digest, Files: rest[:min(len(rest), survey.MaxPage)], More: len(rest) > survey.MaxPage}, t.err
}

// take waits for a slot. It returns Canceled if ctx ends first.
func take(ctx context.Context, slots chan struct{}) error {
	select {
	case slots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fabric.Canceled
	}
}

func (s *Service) treeOf(key string) *tree {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.trees[key] == nil {
		s.trees[key] = &tree{turn: make(chan struct{}, 1), bytes: len(key) + overhead}
		s.bytes += s.trees[key].bytes
	}
	t := s.trees[key]
	t.asked = s.now()
	s.trimLocked(key)
	return t
}

func (s *Service) isOutdated(t *tree) (changed bool) {
	if t.digest == 0 {
		return true
	}
	if s.now().Sub(t.walked) >= leastRest+time.Duration(t.names)*restPerName {
		s.view(func(v kv.View) { changed = namespace.CurrentRevision(v) != t.revision })
	}
	return changed
}

// refresh walks a tree. It fails only if ctx ends, because any other error is the tree's answer for now.
func (s *Service) refresh(ctx context.Context, t *tree, what survey.Tree) error {
	slots := s.small
	if t.names >= largeTree {
		slots = s.large
	}
	if err := take(ctx, slots); err != nil {
		return err
	}
	defer func() { <-slots }()
	s.view(func(v kv.View) {
		files, names, err := filesOf(ctx, v, what)
		if ctx.Err() == nil {
			t.walked, t.revision, t.names, t.list, t.err = s.now(), namespace.CurrentRevision(v), names, survey.Encode(files), err
			t.digest = xxh3.Hash(t.list) | 1
		}
	})
	if ctx.Err() != nil {
		return fabric.Canceled
	}
	return nil
}

// account counts the size of a tree's new list, unless the tree has been forgotten meanwhile.
func (s *Service) account(key string, t *tree) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.trees[key] == t {
		s.bytes -= t.bytes
		t.bytes = len(key) + overhead + len(t.list)
		s.bytes += t.bytes
		s.trimLocked(key)
	}
}

// trimLocked forgets the trees that nobody has asked for the longest, until the rest fit.
func (s *Service) trimLocked(newest string) {
	for s.bytes-s.trees[newest].bytes > maxBytes {
		oldest := ""
		for key, t := range s.trees {
			if key != newest && (oldest == "" || t.asked < s.trees[oldest].asked) {
				oldest = key
			}
		}
		s.bytes -= s.trees[oldest].bytes
		delete(s.trees, oldest)
	}
}
