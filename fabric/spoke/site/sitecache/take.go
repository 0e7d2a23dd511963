package sitecache

import (
	"context"
	"errors"
	"time"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/storage"
)

// A node moves blobs to another by asking that to fetch them.

const (
	takeBytes = 16 << 20 // of one request to take blobs
	takers    = 4        // such requests at once
	takeTime  = time.Minute
)

// filler fetches blobs from one peer into a cache, and returns the bytes that were not there yet.
type filler func(*cache.Store, context.Context, cache.Peer, []storage.Ref) (int64, error)

// taker returns the function that answers askToTake.
func (s *Site) taker(fill filler) func(ctx context.Context, from string, l blobList) (int64, error) {
	return func(ctx context.Context, from string, l blobList) (int64, error) {
		refs, err := l.refs()
		p, store := s.peer(from), s.deps.Store(l.Namespace)
		switch {
		case err != nil:
			return 0, err
		case p == nil || store == nil:
			return 0, errors.New("it does not know this node or the namespace yet")
		}
		return fill(store, ctx, namespacePeer{p, l.Namespace}, refs)
	}
}

// askToTake has another node fetch blobs from this one, and returns the bytes that have moved.
func (s *Site) askToTake(ctx context.Context, node string, service Service, l blobList) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, takeTime)
	defer cancel()
	return Call[int64](ctx, s, node, service, l)
}

// parcels collects cached blobs by the node that is to take them.
type parcels struct {
	store   *cache.Store
	send    func(to string, refs []storage.Ref)
	waiting map[string]*parcel
}

type parcel struct {
	refs  []storage.Ref
	bytes int
}

func newParcels(store *cache.Store, send func(to string, refs []storage.Ref)) *parcels {
	return &parcels{store: store, send: send, waiting: map[string]*parcel{}}
}

// add adds those blobs of a run that are cached, and sends the node's parcel if it is full.
func (all *parcels) add(to string, run []storage.Ref) {
	if all.waiting[to] == nil {
		all.waiting[to] = &parcel{}
	}
	p := all.waiting[to]
	for _, r := range run {
		if all.store.Has(r) {
			p.refs, p.bytes = append(p.refs, r), p.bytes+int(r.Len)
		}
	}
	if p.bytes >= takeBytes || len(p.refs) >= maxRefs {
		delete(all.waiting, to)
		all.send(to, p.refs)
	}
}

// flush sends the parcels that are not full.
func (all *parcels) flush() {
	for to, p := range all.waiting {
		if len(p.refs) > 0 {
			all.send(to, p.refs)
		}
	}
	clear(all.waiting)
}
