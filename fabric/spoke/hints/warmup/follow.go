package warmup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/survey"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage"
)

// Between its scans, a pin asks the hub what has been published in its subtree. That takes no rights, so no writer waits for it.

const (
	// A pin asks every followEvery, but all of a node's pins together only once in followGap.
	followEvery, followGap = time.Second, 50 * time.Millisecond
	// followRetry is the pause after a change that could not be fetched.
	followRetry = 10 * time.Second
	// settled is how long a subtree must be unchanged before its next scan, which would recall a writer's rights.
	settled = time.Minute
)

// follower is what a pin knows of the hub's list of its files.
type follower struct {
	digest uint64 // 0 unless the pin has all files of that list
	length int64  // of the list, in bytes
}

// next returns the hub's list, unless the pin has it already. The result then has no digest.
func (f follower) next(ctx context.Context, p Portal, r admin.WarmRequest) (got follower, files []survey.File, _ error) {
	if p.Survey == nil || p.FS.Root().Snapshot() != 0 {
		return got, nil, fabric.Unsupported
	}
	q := survey.Query{Tree: survey.Tree{Root: p.FS.Root(), Path: r.Path, Filter: filterOf(r)}, Known: f.digest, Have: f.length}
	var list []byte
	for more := true; more; {
		page, err := p.Survey(ctx, q)
		if err != nil || page.Digest == f.digest {
			return got, nil, err
		}
		if page.Digest != q.Known {
			list = nil
		}
		list, more = append(list, page.Files...), page.More
		q.Known, q.Have = page.Digest, int64(len(list))
	}
	files, err := survey.Decode(list)
	return follower{q.Known, q.Have}, files, err
}

// follow keeps a pin up to date until its next scan is due or ctx ends.
func (m *Manager) follow(ctx context.Context, j *job, r admin.WarmRequest, scanIn time.Duration) {
	m.following.Add(1)
	defer m.following.Add(-1)
	due := time.Now().Add(scanIn)
	for pause := followEvery; time.Now().Before(due); {
		if !retry.Sleep(ctx, max(pause, time.Duration(m.following.Load())*followGap)) {
			return
		}
		changed, err := m.catchUp(ctx, j, r)
		switch pause = followEvery; {
		case ctx.Err() != nil:
			return
		case errors.Is(err, fabric.Unsupported): // a snapshot, or a hub of release 0.6.0
			pause = time.Until(due)
		case errors.Is(err, fabric.NotExist):
			changed = j.held != nil
			m.release(j)
		case err != nil:
			pause = followRetry
		case changed:
			pause = 0 // more may have been published meanwhile, and the link is idle
			if time.Until(due) < settled {
				due = time.Now().Add(settled)
			}
		}
		if changed {
			m.finish(j, err)
		}
	}
}

// catchUp makes a pin hold what the hub has now, and reports whether that is anything else. It works only on the changed files.
func (m *Manager) catchUp(ctx context.Context, j *job, r admin.WarmRequest) (changed bool, _ error) {
	p, err := m.deps.Portal(r.Portal)
	if err != nil {
		return false, err
	}
	list, files, err := j.follower.next(ctx, p, r)
	if err != nil {
		return false, fmt.Errorf("%q: %w", r.Path, err)
	}
	if list.digest == 0 {
		return false, nil
	}
	j.follower = follower{}
	kept, dropped, wanted := j.held.compare(files)
	added, err := m.selectBlobs(ctx, p, j, r, wanted, p.Published)
	if err == nil {
		err = m.space.replace(dropped, added)
	}
	if err != nil {
		return true, err
	}
	j.held = added.with(kept)
	m.update(j, func(s *admin.WarmJob) {
		s.State, s.Error, s.Files, s.Bytes = admin.WarmFetching, "", len(files), j.held.bytes()
		s.DoneBytes = s.Bytes - added.bytes()
	})
	err = added.verify(func(i int) string { return fmt.Sprint("#", uint64(wanted[i].Ino)) }, m.fetch(ctx, j, added))
	if err != nil {
		for i := range wanted { // the next try takes them for outdated
			j.held.files[i].Version = 0
		}
		return true, err
	}
	j.follower = list
	return true, nil
}

// compare divides a selection, which may be nil, by whether its files are among some others. It also returns those that it lacks.
func (s *selection) compare(now []survey.File) (kept, dropped *selection, lacking []survey.File) {
	if s == nil {
		return nil, nil, now
	}
	isHeld := make(map[survey.File]bool, len(now))
	for _, f := range now {
		isHeld[survey.File{Ino: f.Ino, Version: f.Version}] = false
	}
	kept, dropped = &selection{cache: s.cache, tenant: s.tenant}, &selection{cache: s.cache, tenant: s.tenant}
	for i, f := range s.files {
		key := survey.File{Ino: f.Ino, Version: f.Version}
		isUnknown := f.Version == 0 && len(s.blobs[i]) > 0
		if twice, isWanted := isHeld[key]; isWanted && !twice && !isUnknown {
			isHeld[key] = true
			kept.add(f, s.blobs[i], s.runs[i])
		} else {
			dropped.add(f, s.blobs[i], s.runs[i])
		}
	}
	for _, f := range now {
		if !isHeld[survey.File{Ino: f.Ino, Version: f.Version}] {
			lacking = append(lacking, f)
		}
	}
	return kept, dropped, lacking
}

func (s *selection) add(f survey.File, blobs []storage.Ref, runs []cache.Run) {
	s.files, s.blobs, s.runs = append(s.files, f), append(s.blobs, blobs), append(s.runs, runs)
}

// with returns the files of s, followed by those of another selection, which may be nil.
func (s *selection) with(other *selection) *selection {
	all := &selection{cache: s.cache, tenant: s.tenant}
	for _, part := range []*selection{s, other} {
		for i := 0; part != nil && i < len(part.files); i++ {
			all.add(part.files[i], part.blobs[i], part.runs[i])
		}
	}
	return all
}
