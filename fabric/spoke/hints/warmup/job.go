package warmup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/survey"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage"
)

const (
	// groupBytes is the size of a request.
	groupBytes = 2 << 20
	// A job that keeps its blobs scans its subtree again after refreshInterval, or retryInterval after a failure.
	refreshInterval = time.Hour
	retryInterval   = 5 * time.Minute
)

// work is a job's goroutine. If ctx ends it leaves the status alone, for whoever stopped it.
func (m *Manager) work(ctx context.Context, j *job, r admin.WarmRequest) {
	for {
		err := m.runOnce(ctx, j, r)
		if !keeps(r) || errors.Is(err, fabric.NotExist) || r.Holder != nil && errors.Is(err, fabric.Denied) {
			m.release(j)
		}
		if ctx.Err() != nil || !m.finish(j, err) {
			return
		}
		wait := refreshInterval
		if err != nil {
			m.deps.Log.Warn("cannot keep a pinned subtree cached; will retry", "portal", r.Portal, "path", r.Path, "err", err)
			wait = retryInterval
		}
		if r.Pin && (err == nil || errors.Is(err, fabric.NotExist)) {
			m.follow(ctx, j, r, wait)
			wait = 0
		}
		if !retry.Sleep(ctx, wait) || ctx.Err() != nil {
			return
		}
	}
}

// finish records the outcome of a run, and reports whether the job is an admitted pin.
func (m *Manager) finish(j *job, err error) (pinned bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err == nil {
		j.status.State, j.status.DoneBytes = admin.WarmDone, j.status.Bytes
	} else {
		j.status.State, j.status.Error = admin.WarmFailed, err.Error()
	}
	// If this fails, the saved state still has the job as unfinished, and a restart runs it again.
	if err := m.saveLocked(); err != nil {
		m.deps.Log.Warn("cannot save the state of warm-up jobs", "err", err)
	}
	return j.status.Pinned
}

func (m *Manager) update(j *job, change func(*admin.WarmJob)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(&j.status)
}

func (m *Manager) release(j *job) {
	m.space.replace(j.held, nil) // releasing cannot fail
	j.held, j.follower = nil, follower{}
}

func (m *Manager) runOnce(ctx context.Context, j *job, r admin.WarmRequest) error {
	select {
	case m.running <- struct{}{}:
		defer func() { <-m.running }()
	case <-ctx.Done():
		return ctx.Err()
	}
	m.update(j, func(s *admin.WarmJob) { s.State, s.Error, s.DoneBytes = admin.WarmScanning, "", 0 })
	var surveyed []survey.File
	j.follower = follower{}
	if p, err := m.deps.Portal(r.Portal); err == nil && r.Pin {
		j.follower, surveyed, _ = j.follower.next(ctx, p, r) // without it, the pin only has more to compare later
	}
	p, all, err := m.scan(ctx, r)
	if err != nil {
		return err
	}
	files, bytes := withinBudget(all, r.Budget)
	m.update(j, func(s *admin.WarmJob) { s.Files, s.Bytes, s.OverBudget = len(files), bytes, len(all)-len(files) })
	next, err := m.selectBlobs(ctx, p, j, r, withVersions(files, surveyed), p.Blobs)
	if err == nil {
		err = m.space.replace(j.held, next)
	}
	if err != nil {
		return err
	}
	j.held = next
	m.update(j, func(s *admin.WarmJob) { s.State, s.Pinned, s.Bytes = admin.WarmFetching, keeps(r), next.bytes() })
	return next.verify(func(i int) string { return files[i].Path() }, m.fetch(ctx, j, next))
}

// selectBlobs returns the blobs of some files that this node is to hold. It refuses early if those alone are too many.
func (m *Manager) selectBlobs(
	ctx context.Context, p Portal, j *job, r admin.WarmRequest, files []survey.File, list BlobLister,
) (*selection, error) {
	next := &selection{p.Cache, p.Cache.Stats().Tenant, files, make([][]storage.Ref, len(files)), make([][]cache.Run, len(files))}
	shared := r.Site && m.deps.Site != nil
	if !shared && next.bytes() > reservable(p.Cache) { // refuse before fetching the manifests of a huge tree
		return nil, doesNotFit(next.bytes(), m.space.available(p.Cache, j.held), p.Cache)
	}
	var share atomic.Int64
	scanning, stop := context.WithCancel(ctx)
	defer stop()
	err := list.eachBatch(scanning, files, func(first int, blobs [][]storage.Ref, runs [][]cache.Run) {
		for i := 0; shared && i < len(blobs); i++ {
			files[first+i].Used = m.keepShare(blobs[i:i+1], runs[i:i+1])
			if share.Add(files[first+i].Used) > reservable(p.Cache) {
				stop()
			}
		}
		copy(next.blobs[first:], blobs)
		copy(next.runs[first:], runs)
	})
	if share.Load() > reservable(p.Cache) {
		return nil, fmt.Errorf("the node's share: %w", doesNotFit(share.Load(), m.space.available(p.Cache, j.held), p.Cache))
	}
	return next, err
}

// fetch fetches a selection, and counts that as a job's progress.
func (m *Manager) fetch(ctx context.Context, j *job, s *selection) error {
	return s.fetch(ctx, func(n int64) {
		m.update(j, func(s *admin.WarmJob) { s.DoneBytes = min(s.Bytes, s.DoneBytes+n) })
	})
}

// fetch fetches all blobs that are missing. It goes on after an error, and returns the first.
func (s *selection) fetch(ctx context.Context, progress func(bytes int64)) error {
	requests := newWindow()
	var group []storage.Ref
	var groupRuns []cache.Run
	var size int64
	flush := func() {
		refs, runs, bytes := group, groupRuns, size
		group, groupRuns, size = nil, nil, 0
		requests.start(func() (int64, error) {
			fetched, err := s.cache.FillRuns(ctx, cache.FillOptions{Class: storage.Prefetch}, refs, runs)
			if err == nil {
				progress(bytes)
			}
			return fetched, err
		})
	}
	for file, refs := range s.blobs {
		for i, ref := range refs {
			if ctx.Err() != nil {
				return errors.Join(ctx.Err(), requests.wait())
			}
			if groupRuns = append(groupRuns, 0); s.runs[file] != nil {
				groupRuns[len(group)] = s.runs[file][i]
			}
			if group, size = append(group, ref), size+int64(ref.Len); size >= groupBytes {
				flush()
			}
		}
	}
	flush()
	return requests.wait()
}

// verify returns an error unless every blob is in the cache. cause is the error of the fetch, if any.
func (s *selection) verify(nameOf func(file int) string, cause error) error {
	missing, first := 0, ""
	for i, refs := range s.blobs {
		if slices.ContainsFunc(refs, func(ref storage.Ref) bool { return s.cache.State(ref).Presence != cache.Resident }) {
			if missing++; missing == 1 {
				first = nameOf(i)
			}
		}
	}
	if missing == 0 {
		return nil
	}
	if cause == nil {
		cause = errors.New("the cache did not keep them; check its disks")
	}
	return fmt.Errorf("%d of %d files are not cached, starting with %q: %v", missing, len(s.files), first, cause)
}

// Evict implements admin.Warmer.
func (m *Manager) Evict(ctx context.Context, at admin.Subtree) (admin.Evicted, error) {
	p, files, err := m.scan(ctx, admin.WarmRequest{Subtree: at})
	if err != nil {
		return admin.Evicted{}, err
	}
	var mu sync.Mutex
	result := admin.Evicted{Files: len(files)}
	err = p.Blobs.eachBatch(ctx, withVersions(files, nil), func(_ int, blobs [][]storage.Ref, _ [][]cache.Run) {
		mu.Lock()
		defer mu.Unlock()
		for _, refs := range blobs {
			result.Bytes += p.Cache.Evict(refs)
			for _, ref := range refs {
				if st := p.Cache.State(ref); st.Pinned && st.Presence == cache.Resident {
					result.PinnedBytes += int64(ref.Len)
				}
			}
		}
	})
	if p.Evicted != nil {
		inos := make([]fabric.Ino, len(files))
		for i := range files {
			inos[i] = files[i].Ino
		}
		p.Evicted(inos)
	}
	return result, err
}
