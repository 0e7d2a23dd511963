package sitecache

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/manifest"
)

// A cache does not know the run of a chunk; only the manifest does, which another node may have. So a draining node asks
// all nodes for its runs, and has the next owner of each fetch it.

// listTime is how long a node may search its cache for the next run.
const listTime = 5 * time.Minute

// blobList is blobs of a namespace, with the refs encoded one after another. In a list of runs, an empty one is the end.
type blobList struct {
	Namespace uint64 `json:"namespace"`
	Refs      []byte `json:"refs,omitempty"`
}

func listOf(namespace uint64, refs []storage.Ref) blobList {
	l := blobList{Namespace: namespace}
	for _, r := range refs {
		l.Refs = r.Append(l.Refs)
	}
	return l
}

func (l blobList) refs() (refs []storage.Ref, err error) {
	for p := range slices.Chunk(l.Refs, storage.RefLen) {
		r, ok := storage.DecodeRef(p)
		if !ok || r.Len == 0 || r.Len > storage.MaxRaw {
			return nil, errMalformed
		}
		refs = append(refs, r)
	}
	return refs, nil
}

// knownRuns yields the runs of the cached manifests that a node owns, each beginning with the blob that names it.
func (s *Site) knownRuns(ctx context.Context, store *cache.Store, owner string) iter.Seq[[]storage.Ref] {
	return func(yield func([]storage.Ref) bool) {
		for b := range store.Small(manifest.MaxNode) {
			if ctx.Err() != nil {
				return
			}
			node, err := manifest.Decode(b.Data)
			if b.Kind != storage.Node || err != nil {
				continue
			}
			for _, run := range append(node.Runs(), []storage.Ref{b.Ref}) {
				if s.placed(cache.RunOf(run[0]), "") == owner && !yield(run) {
					return
				}
			}
		}
	}
}

func (s *Site) serveRuns(ctx context.Context, from string, c net.Conn) error {
	var request blobList
	if err := readRequest(c, &request); err != nil {
		return err
	}
	out := json.NewEncoder(c)
	send := func(run []storage.Ref) error {
		c.SetWriteDeadline(time.Now().Add(listTime))
		return out.Encode(listOf(request.Namespace, run))
	}
	if store := s.deps.Store(request.Namespace); store != nil {
		for run := range s.knownRuns(ctx, store, from) {
			if err := send(run); err != nil {
				return err
			}
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return send(nil)
}

// askRuns passes this node's runs that another node knows to f.
func (s *Site) askRuns(ctx context.Context, node string, namespace uint64, f func([]storage.Ref)) error {
	c, err := s.Open(ctx, node, serviceRuns)
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	err = json.NewEncoder(c).Encode(blobList{Namespace: namespace})
	for in := json.NewDecoder(c); err == nil; {
		var l blobList
		var run []storage.Ref
		c.SetReadDeadline(time.Now().Add(listTime))
		if err = in.Decode(&l); err == nil {
			run, err = l.refs()
		}
		if err == nil && len(run) == 0 {
			return nil
		} else if err == nil {
			f(run)
		}
	}
	return fmt.Errorf("node %s: %w", node, err)
}

// ErrLastNode means that no other node has a share of the site's cache.
var ErrLastNode = errors.New("no other node of the site holds a share of the cache")

// Drain gives this node's share of some namespaces to the nodes that are next in line, and returns the bytes that have
// moved. From then on the node owns nothing. After an error it keeps its share.
func (s *Site) Drain(ctx context.Context, namespaces []uint64) (moved int64, err error) {
	if s.self.Load().weight == 0 {
		return 0, nil
	}
	if s.placed(1, s.cfg.Name) == "" {
		return 0, ErrLastNode
	}
	var bytes atomic.Int64
	for _, id := range namespaces {
		if store := s.deps.Store(id); store != nil {
			if err := s.handOver(ctx, id, store, &bytes); err != nil {
				return bytes.Load(), err
			}
		}
	}
	s.self.Store(&share{})
	s.notify()
	s.list.UpdateNode(leaveTime) // after a time-out the gossip goes on
	return bytes.Load(), nil
}

func (s *Site) handOver(ctx context.Context, namespace uint64, store *cache.Store, moved *atomic.Int64) error {
	sending, sendCtx := errgroup.WithContext(ctx)
	sending.SetLimit(takers)
	out := newParcels(store, func(to string, refs []storage.Ref) {
		sending.Go(func() error {
			n, err := s.askToTake(sendCtx, to, serviceTake, listOf(namespace, refs))
			moved.Add(n)
			return err
		})
	})
	add := func(run []storage.Ref) { out.add(s.placed(cache.RunOf(run[0]), s.cfg.Name), run) }
	for run := range s.knownRuns(sendCtx, store, s.cfg.Name) {
		add(run)
	}
	var listErr error
	for _, p := range *s.peers.Load() {
		if listErr == nil {
			listErr = s.askRuns(sendCtx, p.name, namespace, add)
		}
	}
	out.flush()
	if err := sending.Wait(); err != nil {
		return err
	}
	return errors.Join(listErr, ctx.Err())
}
