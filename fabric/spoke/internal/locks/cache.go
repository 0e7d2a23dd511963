package locks

import (
	"context"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/contention"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locktable"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
	"github.com/spokefs/spokefs/internal/recent"
	"github.com/spokefs/spokefs/internal/retry"
)

// lockCache executes lock ops: at this node if a cached lock covers them, and otherwise at the hub. Callers get the same
// answers either way. See "Cached locks" in docs/internals/coherence.md.
type lockCache struct {
	*env.Env
	hub    hub
	shared time.Duration

	mu        env.Monitor // guards the fields below; taken before the metadata cache's lock
	files     map[lockedFileKey]*lockedFile
	count     int // of cached locks, with those that are being requested
	contended recent.Map[fabric.Ino, contention.Pause]
	stoppedIn *remote.Session // which gets no more cached locks
}

// hub is what a lockCache needs of the hub and its sessions.
type hub interface {
	Hub
	MayGrantLocks(*remote.Session, fabric.Ino) bool
}

func newLockCache(e *env.Env, h hub, shared time.Duration) *lockCache {
	lc := &lockCache{Env: e, hub: h, shared: shared, files: map[lockedFileKey]*lockedFile{}}
	lc.contended.Limit = maxCachedLocks
	return lc
}

// maxCachedLocks limits a node's cached locks. Further files are locked at the hub.
const maxCachedLocks = 4096

type lockedFileKey struct {
	ss   *remote.Session
	ino  fabric.Ino
	kind fabric.LockKind
}

// lockedFile is a session's flock or fcntl locks on one file. The hub has either each of them or a cached lock, never both.
type lockedFile struct {
	lockedFileKey
	held   namespace.Locks
	atHub  int         // commands in flight
	cached *cachedLock // nil unless the hub has one, or is being asked for one
}

type cachedLock struct {
	exclusive bool
	granted   bool
	lastUsed  fabric.Instant
	ctx       context.Context // ends when the lock must be returned; from then on nothing changes under it
	giveUp    context.CancelFunc
}

func (c *cachedLock) usable() bool { return c.granted && c.ctx.Err() == nil }

// run executes ops on the locks of one kind on one file, and waits for the outcome. The ops of one owner must not overlap.
func (lc *lockCache) run(ino fabric.Ino, kind fabric.LockKind, ops ...namespace.Op) ([]namespace.OpResult, error) {
	if kind == fabric.LockNFS {
		return lc.hub.Send(lc.Ctx, ops...)
	}
	ss, err := lc.hub.AwaitSession(lc.Ctx)
	if err != nil {
		return nil, err
	}
	key := lockedFileKey{ss, ino, kind}
	lc.mu.Lock()
	defer lc.mu.Unlock()
	for f := lc.files[key]; f != nil && f.cached != nil; f = lc.files[key] {
		if res, ok := lc.runHereLocked(f, ops); ok {
			return res, nil
		}
		c := f.cached
		if c.granted {
			c.giveUp()
		}
		if err := lc.mu.Await(lc.Ctx, lc.Env, func() bool { return f.cached != c || c.usable() }); err != nil {
			return nil, err
		}
	}
	if lc.files[key] == nil {
		lc.files[key] = &lockedFile{lockedFileKey: key}
	}
	return lc.runAtHubLocked(lc.files[key], ops)
}

// test is run for a TestLock, which changes nothing and so need not wait for its outcome.
func (lc *lockCache) test(ctx context.Context, op *namespace.TestLock) ([]namespace.OpResult, error) {
	lc.mu.Lock()
	res, ok := lc.runHereLocked(lc.files[lockedFileKey{lc.hub.Current(), op.Ino, op.Lock.Kind}], []namespace.Op{op})
	lc.mu.Unlock()
	if ok {
		return res, nil
	}
	return lc.hub.Send(ctx, op)
}

// runHereLocked reports false if only the hub can answer. f may be nil.
func (lc *lockCache) runHereLocked(f *lockedFile, ops []namespace.Op) ([]namespace.OpResult, bool) {
	now := lc.Now()
	if f == nil || f.cached == nil || !f.cached.usable() || !lc.hub.MayGrantLocks(f.ss, f.ino) {
		return nil, false
	}
	held, res, ok := locktable.UnderCachedLock(f.held, f.cached.exclusive, f.ss.Ticket.Session, ops)
	if ok {
		f.held = held
		f.cached.lastUsed = now
	}
	return res, ok
}

// runAtHubLocked sends ops, with a request for a cached lock if that is worthwhile. It releases lc.mu while it waits.
func (lc *lockCache) runAtHubLocked(f *lockedFile, ops []namespace.Op) ([]namespace.OpResult, error) {
	defer lc.mu.Broadcast()
	defer lc.forgetIfUnusedLocked(f)
	asks := lc.worthCachingLocked(f, ops)
	if asks {
		f.cached = &cachedLock{exclusive: locktable.AnyExclusive(f.held)}
		f.cached.ctx, f.cached.giveUp = context.WithCancel(f.ss.Ctx)
		lc.count++
		ops = append(slices.Clip(ops), &namespace.CacheLock{Ino: f.ino, Kind: f.kind, Exclusive: f.cached.exclusive})
	}
	f.atHub++
	lc.mu.Unlock()
	res, err := lc.hub.SendIn(lc.Ctx, f.ss, ops...)
	lc.mu.Lock()
	f.atHub--
	if err == nil {
		f.held = locktable.After(f.held, f.ss.Ticket.Session, ops, res)
	} else if fabric.CodeOf(err) == fabric.Unknown && f.ss == lc.hub.Current() {
		lc.stoppedIn = f.ss // f.held may be wrong now
	}
	switch {
	case !asks:
	case err == nil && res[len(res)-1].Code == fabric.OK:
		c := f.cached
		c.granted = true
		lc.Go(func() { lc.keep(f, c) })
	default:
		lc.noteContentionLocked(f.ino)
		lc.endCachingLocked(f)
	}
	return res, err
}

// worthCachingLocked reports whether to ask for a cached lock together with ops. Only an unlock does, so a lock that is taken
// once and then held stays known to the hub.
func (lc *lockCache) worthCachingLocked(f *lockedFile, ops []namespace.Op) bool {
	_, unlocks := ops[0].(*namespace.Unlock)
	return unlocks && len(ops) == 1 && f.atHub == 0 && len(f.held) < namespace.MaxCovered &&
		lc.count < maxCachedLocks && lc.stoppedIn != f.ss && lc.Now() >= lc.contended.Get(f.ino).Until &&
		lc.hub.MayGrantLocks(f.ss, f.ino)
}

// keep returns a cached lock once it has been given up, or has not been used for spoke.Config.Shared.
func (lc *lockCache) keep(f *lockedFile, c *cachedLock) {
	for left := lc.shared; left > 0 && retry.Sleep(c.ctx, left); {
		lc.mu.Lock()
		left = c.lastUsed.Add(lc.shared).Sub(lc.Now())
		lc.mu.Unlock()
	}
	c.giveUp()
	op := &namespace.ReturnLock{Ino: f.ino, Kind: f.kind}
	lc.mu.Lock()
	for _, h := range f.held {
		op.Held = append(op.Held, h.Lock)
	}
	lc.mu.Unlock()
	for pause := time.Duration(0); f.ss.Ctx.Err() == nil; env.Backoff(f.ss.Ctx, &pause) {
		// All change slots may be taken by commands that wait for this one.
		if _, err := lc.hub.SendOnPublishSlot(f.ss, f.ino, op); err == nil || env.SessionLost(err) {
			break
		}
	}
	lc.mu.Lock()
	defer lc.mu.Unlock()
	lc.endCachingLocked(f)
	lc.forgetIfUnusedLocked(f)
	lc.mu.Broadcast()
}

func (lc *lockCache) endCachingLocked(f *lockedFile) {
	f.cached.giveUp()
	f.cached = nil
	lc.count--
}

func (lc *lockCache) forgetIfUnusedLocked(f *lockedFile) {
	if f.cached == nil && f.atHub == 0 && (len(f.held) == 0 || f.ss.Lost()) {
		delete(lc.files, f.lockedFileKey)
	}
}

// forgetLost forgets the locks of a lost session.
func (lc *lockCache) forgetLost() {
	lc.mu.Lock()
	defer lc.mu.Unlock()
	for _, f := range lc.files {
		lc.forgetIfUnusedLocked(f)
	}
}

func (lc *lockCache) noteContentionLocked(ino fabric.Ino) {
	c := lc.contended.Get(ino)
	c.NoteRecall(lc.Now(), lc.shared)
	lc.contended.Put(ino, c)
}

// recall starts to return a file's cached lock, if there is one. The next op on the file goes to the hub.
func (lc *lockCache) recall(ino fabric.Ino, kind fabric.LockKind) {
	lc.mu.Lock()
	defer lc.mu.Unlock()
	if f := lc.files[lockedFileKey{lc.hub.Current(), ino, kind}]; f != nil && f.cached != nil && f.cached.ctx.Err() == nil {
		lc.noteContentionLocked(ino)
		f.cached.giveUp()
	}
}

// returnAll returns the session's cached locks for good.
func (lc *lockCache) returnAll(ctx context.Context) error {
	lc.mu.Lock()
	defer lc.mu.Unlock()
	lc.stoppedIn = lc.hub.Current()
	for _, f := range lc.files {
		if f.cached != nil {
			f.cached.giveUp()
		}
	}
	return lc.mu.Await(ctx, lc.Env, func() bool { return lc.count == 0 })
}
