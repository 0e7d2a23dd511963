package cache

import (
	"context"
	"iter"
	"sync"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
)

// A node that joins a site owns runs that other nodes still have. It asks those before the hub.

// ask sends a request for some of the flights to its source.
func (r *request) ask(how transfer.Request, refs []storage.Ref, flights map[storage.Ref]*flight) iter.Seq2[storage.Blob, error] {
	if r.peer == nil {
		return r.blobs.Fetch(r.ctx, how, refs)
	}
	runs := make([]Run, len(refs))
	for i, ref := range refs {
		runs[i] = flights[ref].run
	}
	return r.peer.Fetch(r.ctx, how, refs, runs)
}

// inherit ends those flights of a request for the hub whose former owners deliver them.
func (s *Store) inherit(req *request) {
	if s.deps.Site == nil || req.peer != nil {
		return
	}
	var all sync.WaitGroup
	for from, flights := range req.byFormerOwner(s.deps.Site) {
		all.Go(func() { req.inheritFrom(from, flights) })
	}
	all.Wait()
}

// byFormerOwner leaves out the flights that have already lost time at a peer.
func (r *request) byFormerOwner(site Site) map[Peer][]*flight {
	r.store.pool.mu.Lock()
	defer r.store.pool.mu.Unlock()
	groups := map[Peer][]*flight{}
	var last Run
	var from Peer
	for _, f := range r.flights {
		if run := f.run.of(f.ref); run != last {
			last, from = run, site.FormerOwner(run)
		}
		lostTime := f.failures > 0 || f.late != nil
		if from != nil && f.req == r && !lostTime {
			groups[from] = append(groups[from], f)
		}
	}
	return groups
}

func (r *request) inheritFrom(from Peer, flights []*flight) {
	ctx, cancel := context.WithTimeout(r.ctx, PeerWait/2)
	defer cancel()
	refs, open := make([]storage.Ref, len(flights)), make(map[storage.Ref]*flight, len(flights))
	for i, f := range flights {
		refs[i], open[f.ref] = f.ref, f
	}
	landed := landing{req: r, inherited: true}
	defer landed.flush()
	for b, err := range from.Fetch(ctx, transfer.Request{Class: r.class}, refs, nil) {
		f := open[b.Ref]
		if f == nil || err != nil {
			continue
		}
		mismatch := landed.add(f, b, nil, true)
		if mismatch != nil {
			from.Avoid(storage.ErrCorrupt)
		}
	}
}
