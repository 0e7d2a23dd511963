// Package starts records how jobs start at this node, and fetches ahead of a job that has started before at any node.
//
// A job is one user on one machine, in one portal. Its processes share a kernel's caches, so only together do they show what is
// needed. Service has the lock, the clock and the goroutines, and the other types only make decisions.
//
// The invariant: whatever a list says, what a start has fetched and the job has not read stays within start.room.
package starts

import (
	"cmp"
	"context"
	"math"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/startlist"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/prefetch"
)

// Source is the spoke and the hub, as a Service needs them. Calls may overlap.
type Source interface {
	// Locate is a Locator. Like Limit, it must not wait.
	Locate(fabric.Ino) (dir fabric.Ino, name string)
	// Limit returns the most unread bytes that the cache and the WAN budget allow one start.
	Limit() int64
	FindStart(context.Context, startlist.Query) (startlist.Answer, error)
	AddStart(context.Context, startlist.List) error
	// Fetch brings a batch into the caches, and returns the bytes that each need has cost.
	Fetch(context.Context, *Batch) ([]int64, error)
}

// Caller is who makes a call.
type Caller struct {
	Root     fabric.Ino // of its portal
	RootPath []string
	Mode     prefetch.Mode
	Client   netip.Addr // its machine, unless that is this one
	// Who is nil if a kernel has checked the caller and does not name it. It must not change.
	Who *fabric.Cred
}

const (
	// maxJobs bounds the jobs that are followed at once.
	maxJobs = 32
	// forgetAfter is how long a job may be idle before the node forgets which of its files are data.
	forgetAfter = time.Minute
	// The node does not send the hub what one of the last maxAtHub lists covers, for as long as the hub is trusted to keep them.
	maxAtHub, keptAtHub = 16, time.Hour
	// retryOldHub is how long a hub that has no lists is left alone.
	retryOldHub = 10 * time.Minute
	// Nobody waits for a request, so it is given up rather than held until the hub is back.
	requestTimeout = 30 * time.Second
	tick           = time.Second
)

// Service follows the jobs of one namespace at one node. It is safe for concurrent use.
type Service struct {
	env    *env.Env
	source Source

	mu          sync.Mutex // guards the fields below, and all that they lead to; taken before the metadata cache's lock
	jobs        []*job
	ticking     bool
	atHub       []listAtHub // the oldest first
	oldHubUntil fabric.Instant
	ended       prefetch.ModelReport // the total of the starts that are over
}

type job struct {
	Caller
	lastCall fabric.Instant
	data     map[string]bool // see recording
	start    *start          // nil between starts
}

type listAtHub struct {
	index startlist.Index
	since fabric.Instant
}

// New returns a Service, which works until e stops.
func New(e *env.Env, source Source) *Service { return &Service{env: e, source: source} }

// unnamed stands for a caller of whom nothing is known.
var unnamed = fabric.Cred{UID: math.MaxUint32, GID: math.MaxUint32}

// jobLocked returns a caller's job, with a start in progress. An unnamed caller is taken for the last one on its machine, whose
// lookups have led the kernel to the file.
func (sv *Service) jobLocked(c Caller) (found *job) {
	for _, j := range sv.jobs {
		same := j.Root == c.Root && j.Mode == c.Mode && j.Client == c.Client && (c.Who == nil || j.Who.UID == c.Who.UID)
		if same && (found == nil || j.lastCall > found.lastCall) {
			found = j
		}
	}
	if found == nil {
		found = sv.addJobLocked(c)
	}
	if c.Who != nil {
		found.Who = c.Who
	}
	if found.lastCall = sv.env.Now(); found.start == nil {
		found.start = &start{
			frugal: c.Mode == prefetch.Frugal, lastStep: found.lastCall,
			recording: newRecording(sv.source.Locate, c.Root, c.RootPath, found.data),
		}
	}
	return found
}

func (sv *Service) addJobLocked(c Caller) *job {
	if len(sv.jobs) == maxJobs {
		idlest := slices.MinFunc(sv.jobs, func(a, b *job) int { return cmp.Compare(a.lastCall, b.lastCall) })
		sv.endStartLocked(idlest)
		sv.jobs = slices.DeleteFunc(sv.jobs, func(j *job) bool { return j == idlest })
	}
	c.Who = &unnamed
	j := &job{Caller: c, data: map[string]bool{}}
	sv.jobs = append(sv.jobs, j)
	if !sv.ticking {
		sv.ticking = true
		sv.goUnlessStopped(sv.runTicks)
	}
	return j
}

// goUnlessStopped is env.Go for front ends, which may go on calling a spoke that has stopped.
func (sv *Service) goUnlessStopped(f func()) {
	if sv.env.Ctx.Err() == nil {
		sv.env.Go(f)
	}
}

// request runs a call of the source in the background.
func (sv *Service) request(call func(ctx context.Context)) {
	sv.goUnlessStopped(func() {
		ctx, cancel := context.WithTimeout(sv.env.Ctx, requestTimeout)
		defer cancel()
		call(ctx)
	})
}

// Visit takes a lookup in a directory, or a listing.
func (sv *Service) Visit(c Caller, op startlist.Op, dir fabric.Ino) {
	sv.mu.Lock()
	defer sv.mu.Unlock()
	sv.takeLocked(sv.jobLocked(c), touch{op: op, ino: dir})
}

// Open takes an open for reading. It returns the file's role and, for a small file, whether a list has foretold it.
func (sv *Service) Open(c Caller, ino fabric.Ino, size int64) (role Role, foretold bool) {
	sv.mu.Lock()
	defer sv.mu.Unlock()
	j := sv.jobLocked(c)
	role = j.start.recording.roleOf(ino, size)
	return role, role == Small && sv.takeLocked(j, touch{op: startlist.Read, ino: ino, len: size, size: size})
}

// Read takes a read within a Library before it is made, and reports whether a list has foretold it.
func (sv *Service) Read(c Caller, ino fabric.Ino, off, length, size int64) (foretold bool) {
	sv.mu.Lock()
	defer sv.mu.Unlock()
	return sv.takeLocked(sv.jobLocked(c), touch{startlist.Read, ino, off, length, size})
}

func (sv *Service) takeLocked(j *job, t touch) (foretold bool) {
	foretold = j.start.take(j.lastCall, t)
	sv.fetchLocked(j.start)
	return foretold
}

// Missed takes an open or a read that no list has foretold and that needs so many bytes from the hub. Its file is not Data.
func (sv *Service) Missed(c Caller, bytes int64) {
	sv.mu.Lock()
	defer sv.mu.Unlock()
	j := sv.jobLocked(c)
	if j.lastCall < sv.oldHubUntil {
		return
	}
	s := j.start
	q, ok := s.waited(bytes, sv.source.Limit())
	if !ok {
		return
	}
	q.Root, q.UID, q.GID, q.Groups = j.Root, j.Who.UID, j.Who.GID, j.Who.Groups
	sv.request(func(ctx context.Context) { sv.ask(ctx, s, q) })
}

func (sv *Service) ask(ctx context.Context, s *start, q startlist.Query) {
	answer, err := sv.source.FindStart(ctx, q)
	index, size := answer.Index(), len(answer.Encode())
	sv.mu.Lock()
	defer sv.mu.Unlock()
	if sv.succeededLocked("asking for a start list", err) && answer.ID != 0 {
		sv.noteAtHubLocked(index)
	}
	s.answered(answer, int64(size))
	sv.fetchLocked(s)
}

func (sv *Service) succeededLocked(what string, err error) bool {
	if fabric.CodeOf(err) == fabric.Unsupported {
		sv.oldHubUntil = sv.env.Now().Add(retryOldHub)
	} else if err != nil {
		sv.env.Log.Debug(what+" failed", "err", err)
	}
	return err == nil
}

// fetchLocked starts the batches that there is room for.
func (sv *Service) fetchLocked(s *start) {
	for s.following() {
		b := s.nextBatch(sv.source.Limit())
		if b == nil {
			return
		}
		sv.request(func(ctx context.Context) {
			costs, err := sv.source.Fetch(ctx, b)
			sv.mu.Lock()
			defer sv.mu.Unlock()
			if err != nil {
				sv.env.Log.Debug("fetching from a start list failed", "err", err)
			}
			s.done(b, costs, err == nil)
			sv.fetchLocked(s)
		})
	}
}

// runTicks sends lists and ends starts, for as long as there are jobs.
func (sv *Service) runTicks() {
	for ticking := true; ticking && retry.Sleep(sv.env.Ctx, tick); {
		sv.mu.Lock()
		now := sv.env.Now()
		for _, j := range sv.jobs {
			if j.start != nil && j.start.isOver(now) {
				sv.endStartLocked(j)
			} else if j.start != nil {
				sv.sendLocked(j.start, false)
			}
		}
		sv.jobs = slices.DeleteFunc(sv.jobs, func(j *job) bool { return j.start == nil && now.Sub(j.lastCall) > forgetAfter })
		ticking = len(sv.jobs) > 0
		sv.ticking = ticking
		sv.mu.Unlock()
	}
}

func (sv *Service) endStartLocked(j *job) {
	s := j.start
	if s == nil {
		return
	}
	sv.sendLocked(s, true)
	s.account.Wasted = s.account.Fetched - s.account.Used - s.account.Late
	sv.ended.Add(s.account.ModelReport)
	s.followers, j.start = nil, nil
}

func (sv *Service) sendLocked(s *start, final bool) {
	if l, ok := s.toSend(sv.env.Now(), final); ok {
		sv.request(func(ctx context.Context) { sv.send(ctx, l) })
	}
}

// send gives the hub a list, unless it has one like it.
func (sv *Service) send(ctx context.Context, l startlist.List) {
	index, now := l.Index(), sv.env.Now()
	covers := func(old listAtHub) bool { return now.Sub(old.since) < keptAtHub && old.index.Covers(index) }
	sv.mu.Lock()
	needless := now < sv.oldHubUntil || slices.ContainsFunc(sv.atHub, covers)
	sv.mu.Unlock()
	if needless {
		return
	}
	err := sv.source.AddStart(ctx, l)
	sv.mu.Lock()
	defer sv.mu.Unlock()
	if sv.succeededLocked("sending a start list", err) {
		sv.noteAtHubLocked(index)
	}
}

func (sv *Service) noteAtHubLocked(index startlist.Index) {
	sv.atHub = append(slices.Delete(sv.atHub, 0, max(0, len(sv.atHub)+1-maxAtHub)), listAtHub{index, sv.env.Now()})
}

// Flush sends the lists that are not yet due, for a node that stops right after its job. It waits at most a second.
func (sv *Service) Flush(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	var sending sync.WaitGroup
	defer sending.Wait()
	sv.mu.Lock()
	defer sv.mu.Unlock()
	for _, j := range sv.jobs {
		if j.start == nil || ctx.Err() != nil {
			continue
		}
		if l, ok := j.start.toSend(sv.env.Now(), true); ok {
			sending.Go(func() { sv.send(ctx, l) })
		}
	}
}

// Report returns what has become of the bytes that were fetched from lists.
func (sv *Service) Report() prefetch.ModelReport {
	sv.mu.Lock()
	defer sv.mu.Unlock()
	total := sv.ended
	for _, j := range sv.jobs {
		if j.start != nil {
			total.Add(j.start.account.ModelReport)
		}
	}
	total.Name = prefetch.StartModel
	return total
}
