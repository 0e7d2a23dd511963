// Package warmup fills, pins and empties a node's cache by subtree. A warm-up and a pin are the same
// job: scan the subtree, reserve and pin its blobs, fetch them, and verify that all are cached. A
// warm-up then releases its blobs, and a pin keeps them and follows the subtree's changes. A warm-up
// with a holder keeps its blobs like a pin, but apart from all other jobs on the same path.
package warmup

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/survey"
	"github.com/spokefs/spokefs/storage"
)

// Limits of a Manager.
const (
	maxRunning  = 4
	maxLive     = 1000 // pins and unfinished jobs
	maxFinished = 100  // finished jobs that are remembered
)

// Cache is the part of cache.Store that jobs use.
type Cache interface {
	FillRuns(ctx context.Context, opt cache.FillOptions, refs []storage.Ref, runs []cache.Run) (int64, error)
	Pin(refs []storage.Ref)
	Unpin(refs []storage.Ref)
	Evict(refs []storage.Ref) (bytes int64)
	State(ref storage.Ref) cache.BlobState
	Stats() cache.Stats
}

// BlobLister returns the manifest nodes and chunks of each file, and their runs if the cache has peers.
type BlobLister func(ctx context.Context, files []fabric.Ino) ([][]storage.Ref, [][]cache.Run, error)

// Portal is a portal as root sees it, with the cache of its namespace.
type Portal struct {
	FS    fabric.FS
	As    func(fabric.Cred) fabric.FS // another user's view
	Cache Cache
	// Blobs makes the writers of the files publish. Published takes no rights, and so has only what they have published already.
	Blobs, Published BlobLister
	// Survey may be nil. Otherwise Published must be set too.
	Survey func(context.Context, survey.Query) (survey.Page, error)
	// Evicted, if set, is told which files were removed from the cache.
	Evicted func(files []fabric.Ino)
}

// Deps are the dependencies of a Manager.
type Deps struct {
	Portal func(name string) (Portal, error)
	Load   func() ([]byte, error) // returns nothing if nothing was ever saved
	Save   func([]byte) error     // replaces the saved state atomically
	// Site is nil unless the node shares its cache. Shared, if set, reports whether that applies to a portal.
	Site   Site
	Shared func(portal string) bool
	// Barred, if set, reports whether the node must keep nothing about a portal, whatever other nodes say.
	Barred func(portal string) bool
	Log    *slog.Logger
}

// Manager runs a node's jobs. It implements admin.Warmer.
type Manager struct {
	deps    Deps
	ctx     context.Context
	stop    context.CancelFunc
	running chan struct{} // one slot per running job
	space   ledger
	workers sync.WaitGroup
	// following counts the pins that are between two scans.
	following atomic.Int64
	// unreadable is why the saved state could not be loaded. It is never overwritten then.
	unreadable error

	control sync.Mutex // serialises the calls that start and stop jobs; taken before mu
	mu      sync.Mutex // guards what follows, and the status of each job
	jobs    []*job     // in the order of their IDs
	lastID  int
	orders  map[string]Order // for jobs of the site, by key

	reports reports
}

type job struct {
	status  admin.WarmJob
	outcome *admin.WarmJob     // of a warm-up that the whole site has finished
	cancel  context.CancelFunc // nil if the job has never run in this process
	done    chan struct{}      // closed when its goroutine has ended

	// These belong to its goroutine while that runs.
	held     *selection // the blobs that it has pinned
	follower follower
}

// keeps reports whether a job's blobs stay pinned once they are cached.
func keeps(r admin.WarmRequest) bool { return r.Pin || r.Holder != nil }

func (j *job) live() bool { return j.status.Active() || j.status.Pinned }

// New restores the saved pins and resumes the jobs that a shutdown interrupted.
func New(deps Deps) *Manager {
	m := &Manager{deps: deps, running: make(chan struct{}, maxRunning), orders: map[string]Order{}}
	m.ctx, m.stop = context.WithCancel(context.Background())
	if err := m.load(); err != nil {
		m.unreadable = fmt.Errorf("cannot read the saved pins; repair or remove %s and restart the node: %w", StateFile, err)
		deps.Log.Error("pins and warm-up jobs are disabled", "err", m.unreadable)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, j := range m.jobs {
		if j.live() {
			m.startLocked(j)
		}
	}
	if deps.Site != nil {
		m.workers.Go(m.followSite)
	}
	return m
}

// Close stops all jobs. The next Manager resumes them.
func (m *Manager) Close() {
	m.mu.Lock()
	m.stop()
	m.mu.Unlock()
	m.workers.Wait()
}

func (m *Manager) startLocked(j *job) {
	j.status.State, j.status.Error, j.outcome = admin.WarmQueued, "", nil
	if m.ctx.Err() != nil {
		return
	}
	if j.status.Site && m.deps.Site != nil {
		others, view, _ := m.deps.Site.View()
		j.status.Nodes, j.status.SiteView = len(others)+1, view
	}
	ctx, cancel := context.WithCancel(m.ctx)
	done, r := make(chan struct{}), j.status.WarmRequest
	j.cancel, j.done = cancel, done
	m.workers.Go(func() {
		defer close(done)
		defer cancel()
		m.work(ctx, j, r)
	})
}

// halt ends a job's goroutine. The caller holds control and not mu.
func (j *job) halt() {
	if j.cancel != nil {
		j.cancel()
		<-j.done
	}
}

// find returns the jobs whose status matches.
func (m *Manager) find(match func(admin.WarmJob) bool) (found []*job) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, j := range m.jobs {
		if match(j.status) {
			found = append(found, j)
		}
	}
	return found
}

func (m *Manager) byID(id int) (*job, error) {
	if found := m.find(func(s admin.WarmJob) bool { return s.ID == id }); len(found) > 0 {
		return found[0], nil
	}
	return nil, fmt.Errorf("job %d: %w", id, fabric.NotExist)
}

// Warm implements admin.Warmer.
func (m *Manager) Warm(ctx context.Context, r admin.WarmRequest) (admin.WarmJob, error) {
	r.Path = path.Clean("/" + r.Path)
	if err := validate(r); err != nil {
		return admin.WarmJob{}, err
	}
	if _, _, err := m.open(ctx, r); err != nil {
		return admin.WarmJob{}, err
	}
	if r.Site {
		if err := m.checkSite(r); err != nil {
			return admin.WarmJob{}, err
		}
		return m.order(ctx, siteKey(r), r, false)
	}
	m.control.Lock()
	defer m.control.Unlock()
	if same := m.find(func(s admin.WarmJob) bool { return r.Pin && s.Pin && !s.Site && s.Subtree == r.Subtree }); len(same) > 0 {
		return m.restartWith(same[0], r)
	}
	return m.add(r, "")
}

// add starts a new job. The caller holds control.
func (m *Manager) add(r admin.WarmRequest, siteKey string) (admin.WarmJob, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if live := m.pruneLocked(); live >= maxLive {
		return admin.WarmJob{}, fmt.Errorf("%w: a node takes at most %d pins and unfinished jobs", fabric.TooBig, maxLive)
	}
	m.lastID++
	j := &job{status: admin.WarmJob{ID: m.lastID, WarmRequest: r, State: admin.WarmQueued, SiteKey: siteKey}}
	m.jobs = append(m.jobs, j)
	if err := m.saveLocked(); err != nil {
		m.jobs = m.jobs[:len(m.jobs)-1]
		return admin.WarmJob{}, err
	}
	m.startLocked(j)
	return j.status, nil
}

// pruneLocked forgets the oldest finished jobs, and returns the number of live ones.
func (m *Manager) pruneLocked() (live int) {
	for _, j := range m.jobs {
		if j.live() {
			live++
		}
	}
	excess := len(m.jobs) - live - maxFinished
	m.jobs = slices.DeleteFunc(m.jobs, func(j *job) bool {
		if j.live() {
			return false
		}
		excess--
		return excess >= 0
	})
	return live
}

// restartWith runs a job again. If r has filters, they replace the job's.
func (m *Manager) restartWith(j *job, r admin.WarmRequest) (admin.WarmJob, error) {
	j.halt()
	m.mu.Lock()
	defer m.mu.Unlock()
	if hasFilters(r) {
		j.status.Include, j.status.Exclude = r.Include, r.Exclude
	}
	m.startLocked(j)
	return j.status, m.saveLocked()
}

// WarmJobs implements admin.Warmer.
func (m *Manager) WarmJobs(ctx context.Context) ([]admin.WarmJob, error) {
	var others []report
	var view uint64
	if m.deps.Site != nil && len(m.find(func(s admin.WarmJob) bool { return s.Site })) > 0 {
		others, view = m.askAll(ctx, nil)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	all := m.statusesLocked()
	for i, j := range m.jobs {
		if j.outcome != nil {
			all[i] = *j.outcome
		} else if j.status.Site && m.deps.Site != nil {
			if all[i] = combine(j.status, others, view); !j.status.Pin && all[i].State == admin.WarmDone {
				j.outcome = new(all[i])
			}
		}
	}
	return all, m.unreadable
}

func (m *Manager) statusesLocked() []admin.WarmJob {
	out := make([]admin.WarmJob, len(m.jobs))
	for i, j := range m.jobs {
		out[i] = j.status
	}
	return out
}

// request returns what a job was last started with.
func (m *Manager) request(j *job) (_ admin.WarmRequest, siteKey string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return j.status.WarmRequest, j.status.SiteKey
}

// change repeats or ends a job, at all nodes if it is the site's.
func (m *Manager) change(ctx context.Context, j *job, end bool) (admin.WarmJob, error) {
	if r, key := m.request(j); r.Site {
		return m.order(ctx, key, r, end)
	}
	m.control.Lock()
	defer m.control.Unlock()
	if _, err := m.byID(j.status.ID); err != nil { // it was removed meanwhile
		return admin.WarmJob{}, err
	} else if end {
		return m.end(j)
	}
	return m.restartWith(j, admin.WarmRequest{})
}

// ResumeWarm implements admin.Warmer.
func (m *Manager) ResumeWarm(ctx context.Context, id int) (admin.WarmJob, error) {
	j, err := m.byID(id)
	if err != nil {
		return admin.WarmJob{}, err
	}
	return m.change(ctx, j, false)
}

// CancelWarm implements admin.Warmer.
func (m *Manager) CancelWarm(ctx context.Context, id int) (admin.WarmJob, error) {
	j, err := m.byID(id)
	if err != nil {
		return admin.WarmJob{}, err
	}
	if r, _ := m.request(j); r.Pin {
		return admin.WarmJob{}, fmt.Errorf("%w: job %d is a pin; unpin its path instead", fabric.Invalid, id)
	}
	return m.change(ctx, j, true)
}

// end stops a job and releases its blobs. A job that kept them is forgotten. The caller holds control.
func (m *Manager) end(j *job) (admin.WarmJob, error) {
	j.halt()
	m.release(j)
	m.mu.Lock()
	defer m.mu.Unlock()
	if !j.status.Pin {
		if j.status.Pinned = false; j.status.Active() {
			j.status.State = admin.WarmCanceled
		}
	}
	if keeps(j.status.WarmRequest) {
		m.jobs = slices.DeleteFunc(m.jobs, func(other *job) bool { return other == j })
	}
	return j.status, m.saveLocked()
}

// Unpin implements admin.Warmer.
func (m *Manager) Unpin(ctx context.Context, at admin.Subtree) (removed []admin.WarmJob, err error) {
	at.Path = path.Clean("/" + at.Path)
	pins := m.find(func(s admin.WarmJob) bool {
		return s.Pin && s.Portal == at.Portal && strings.HasPrefix(s.Path+"/", strings.TrimSuffix(at.Path, "/")+"/")
	})
	if len(pins) == 0 {
		return nil, fmt.Errorf("%w: no pin at or below %q", fabric.NotExist, at.Path)
	}
	for _, j := range pins {
		status, endErr := m.change(ctx, j, true)
		if err = cmp.Or(err, endErr); status.ID != 0 {
			removed = append(removed, status)
		}
	}
	return removed, err
}
