package spoke

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// A create is a Make op. The first one in a directory runs at the hub (command.go, whose applyWithRetry is the only
// retry loop). A run of creates takes W on the directory, and from then on they are deferred (deferred.go).
//
// Other sites need this node's cooperation to look into such a directory, so W is given back when the run ends.

// Make creates an inode. A regular file without a name is a temporary one, for Replace or Discard. If the op is deferred,
// the hub may not have it on return; v.who.Commit says how durable it is by then.
func (v *view) Make(ctx context.Context, dir fabric.Ino, name string, spec fabric.NodeSpec) (fabric.Attr, fabric.Change, error) {
	if err := cmp.Or(v.checkWritable(dir), v.checkNewName(dir, name)); err != nil {
		return fabric.Attr{}, fabric.Change{}, err
	}
	if name != "" || spec.Type != fabric.TypeFile {
		if c := fabric.CheckName(name); c != fabric.OK {
			return fabric.Attr{}, fabric.Change{}, c
		}
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	spec.Target = strings.Clone(spec.Target)
	if spec.Type != fabric.TypeSymlink {
		spec.Mode = v.p.current().NewMode(spec.Mode)
	}
	op := &namespace.Make{Dir: dir, Name: strings.Clone(name), Spec: spec, Who: v.who, WantW: spec.Type == fabric.TypeFile}
	if spec.Type == fabric.TypeFile {
		op.Content.Inline = []byte{}
	}
	r, err := v.run(ctx, op)
	if v.freeUndoLog(ctx, err) {
		r, err = v.run(ctx, op)
	}
	if err != nil {
		return fabric.Attr{}, r.Dir, err
	}
	if v.who.Commit == fabric.CommitReply && !v.mayDefer() && name != "" {
		v.s.deferrer.listForCreates(dir)
	}
	return v.s.resultAttr(&r), r.Dir, nil
}

// listForCreates lists a small directory in the background while an NFS client fills it. The client looks each name up
// before it creates it, which takes a round trip unless all entries are cached.
func (df *deferrer) listForCreates(dir fabric.Ino) {
	df.mu.Lock()
	defer df.mu.Unlock()
	run := &df.meta.inode(dir).creates
	now := df.deps.Boot()
	if d := df.meta.dir(dir); d == nil || d.complete {
		return
	}
	if now >= run.lastAtHub.Add(df.cfg.Idle) {
		run.atHub = 0
	}
	run.atHub++
	run.lastAtHub = now
	// A listing fails if the next create overtakes it, so it is tried again, ever more rarely.
	if run.atHub >= 2 && run.atHub&(run.atHub-1) == 0 && !run.tooLarge {
		df.workers.Go(func() {
			_, err := df.listAll(df.ctx, dir, 1)
			df.mu.Lock()
			defer df.mu.Unlock()
			run.tooLarge = fabric.CodeOf(err) == fabric.TooBig
		})
	}
}

// run executes a namespace op. It defers the op if it can, and sends it to the hub otherwise.
func (v *view) run(ctx context.Context, op namespace.Op) (namespace.OpResult, error) {
	s := v.s
	c, err := v.beginChange(ctx, op)
	if err != nil {
		return namespace.OpResult{}, err
	}
	if !v.mayDefer() {
		return c.runAtHub(ctx, op)
	}
	s.mu.Lock()
	r, ok, err := v.tryDeferLocked(ctx, op, c)
	conflicts := s.deferred.conflicts
	s.mu.Unlock()
	switch {
	case err != nil:
		return r, err
	case !ok:
		return c.runAtHub(ctx, op)
	}
	if err = s.commands.finishOp(ctx, op, &r, v.who.From); err != nil || v.who.Commit != fabric.CommitReply {
		return r, err
	}
	err = inDoubt(v.commit(ctx, 0))
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil && s.deferred.conflicts != conflicts {
		err = fabric.Unknown // this op may be one of the conflicts
	}
	return r, err
}

// createRun tracks the creates in a directory, to decide whether taking W on it is worthwhile.
type createRun struct {
	contention                 // for W
	activeUntil fabric.Instant // a create before this time continues the run
	acquiring   bool
	creates     int    // creates of this run that found the directory without W
	deferred    int    // creates since W was last recalled
	iver        uint64 // of the directory at the latest create without W
	pagesTried  int    // length of the longest listing of this run that did not reach the end

	// For creates that cannot be deferred.
	atHub     int
	lastAtHub fabric.Instant
	tooLarge  bool // to list
}

// createsWorthATurn is how many deferred creates clearly save more round trips than it takes to get W and give it back.
const createsWorthATurn = 32

// crowd is how many changes of a directory between two creates suggest that many nodes are writing there, as in a checkpoint.
// All of them would wait for one node's turn.
const crowd = 4

// noteVersion records the directory's version at a create, and reports whether there seems to be a crowd.
func (d *createRun) noteVersion(iver uint64) bool {
	before := d.iver
	d.iver = iver
	return before != 0 && iver > before+crowd
}

// endTurn records a recall of W. The pause grows only while W does not pay.
func (d *createRun) endTurn(now fabric.Instant, longest time.Duration) {
	if d.deferred >= createsWorthATurn {
		d.contention = contention{}
	}
	d.deferred = 0
	d.noteRecall(now, longest)
}

// Deferring needs a complete listing. A run may list listPages pages, or one page for every createsPerPage creates.
const (
	listPages      = 4
	createsPerPage = 16
)

// pageBudget returns how many pages the run may list. After a listing that was too short, it returns 0 until the budget
// has doubled.
func (d *createRun) pageBudget() int {
	if n := max(listPages, d.creates/createsPerPage); n >= 2*d.pagesTried {
		return n
	}
	return 0
}

// prepareDirLocked prepares the directory of a Make for deferred ops, if that is worthwhile. It returns only errors of
// ctx; the Make meets all others at the hub. It releases s.mu while it waits.
func (v *view) prepareDirLocked(ctx context.Context, op *namespace.Make) error {
	s := v.s
	if !s.deferrer.ownsLocked(op.Dir) {
		if err := v.noteCreateLocked(ctx, op); err != nil {
			return err
		}
	}
	if d := s.meta.dirs[op.Dir]; v.durableAtSpoke() && d != nil && d.startedEmpty && s.deferrer.ownsLocked(op.Dir) {
		return s.markers.setLocked(ctx, op.Dir, v.p.policy.HoldMax)
	}
	return nil
}

// noteCreateLocked counts a create, and acquires the directory if the create continues a run. Of several concurrent
// callers, one acquires it for all. It releases s.mu while it waits.
func (v *view) noteCreateLocked(ctx context.Context, op *namespace.Make) error {
	s := v.s
	d := &s.meta.inode(op.Dir).creates
	now := s.deps.Boot()
	run := now < d.activeUntil && now >= d.contendedUntil || s.deferrer.ownsForRemovalLocked(op.Dir)
	crowded := d.noteVersion(s.sess.ivers.newest(op.Dir)) && !s.exclusiveLocked(op.Dir)
	if d.activeUntil = now.Add(s.cfg.Idle); !run {
		d.creates, d.pagesTried = 0, 0
		return nil
	}
	if d.creates++; crowded && d.creates < createsWorthATurn {
		return nil
	}
	pages := d.pageBudget()
	if known := s.meta.dirs[op.Dir]; pages == 0 && (known == nil || !known.complete) {
		return nil
	}
	s.deferrer.awaitInflightLocked(ctx, op) // a command that finishes during the listing would invalidate it
	if d.acquiring {
		return s.awaitLocked(ctx, func() bool { return !d.acquiring })
	}
	d.acquiring = true
	s.mu.Unlock()
	err := v.acquireDir(ctx, op.Dir, pages)
	s.mu.Lock()
	d.acquiring = false
	s.broadcastLocked()
	if ctx.Err() != nil {
		return contextError(ctx)
	}
	if fabric.CodeOf(err) == fabric.TooBig {
		d.pagesTried, d.activeUntil = max(d.pagesTried, pages), s.deps.Boot().Add(s.cfg.Idle) // time spent listing does not end the run
	} else if code := fabric.CodeOf(err); code == fabric.Unavailable || code == fabric.Precondition {
		if s.deps.Boot() >= d.contendedUntil { // otherwise a recall has just begun the pause
			d.noteRecall(s.deps.Boot(), s.cfg.Shared)
		}
	} else if err != nil {
		s.deps.Slog.Debug("cannot acquire directory; creates go to the hub", "ino", op.Dir, "err", err)
		d.contendedUntil = s.deps.Boot().Add(s.cfg.Shared)
	}
	return nil
}

// acquireDir gets what deferred ops in a directory need: all its entries, W, and its next cookie. It returns Unavailable
// or Precondition if other nodes are in the way.
func (v *view) acquireDir(ctx context.Context, dir fabric.Ino, pages int) error {
	s := v.s
	began := s.deps.Boot()
	a, err := v.searchDir(ctx, s.strict(), dir)
	switch {
	case err != nil:
		return err
	case v.who.May(&a, fabric.PermWrite) == 0:
		return nil
	}
	d, err := s.listAll(ctx, dir, pages)
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.deferrer.refillInoRangeLocked()
	d.startedEmpty = d.startedEmpty || dir != fabric.RootIno && d.count() <= 1 && a.Nlink == 2
	has := s.exclusiveLocked(dir)
	s.mu.Unlock()
	if !has {
		if _, err := s.acquireAndHold(ctx, dir, rights.R|rights.D|rights.W); err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	defer func() {
		s.deferrer.noteUseLocked(dir, s.deps.Boot())
		s.deferred.wake() // so that W is released when it is idle
	}()
	if !s.exclusiveLocked(dir) {
		return fabric.Unavailable
	}
	if !d.nextCookieValid { // checked only now, because others could add names until W arrived
		err = s.deferrer.fetchCookiesLocked(ctx, dir)
	}
	s.meta.inode(dir).minHold.begin(began, s.deps.Boot(), s.cfg.Quantum)
	return err
}

// cookiesPerCommand keeps the result within namespace.MaxResult.
const cookiesPerCommand = 32

// fetchCookiesLocked gets the next cookie of a directory, and those of others that a run of removals has taken. It releases
// Spoke.mu while it waits.
func (df *deferrer) fetchCookiesLocked(ctx context.Context, first fabric.Ino) error {
	type request struct {
		ino     fabric.Ino
		d       *directory
		foreign uint64
	}
	inos := []fabric.Ino{first}
	for ino := range df.delegated {
		if d := df.meta.dirs[ino]; ino != first && d != nil && !d.nextCookieValid {
			inos = append(inos, ino)
		}
	}
	slices.Sort(inos[1:])
	var asked []request
	var ops []namespace.Op
	for _, ino := range inos {
		if d := df.meta.dirs[ino]; d != nil && df.exclusiveLocked(ino) && len(ops) < cookiesPerCommand {
			asked = append(asked, request{ino, d, d.foreignChanges})
			ops = append(ops, &namespace.NextCookie{Dir: ino})
		}
	}
	if len(ops) == 0 {
		return fabric.Unavailable
	}
	df.mu.Unlock()
	res, err := df.commands.sendOps(ctx, ops...)
	df.mu.Lock()
	for i := range res {
		// This is harmless if D was lost meanwhile: q.d is then no longer used.
		if q := asked[i]; res[i].Code == fabric.OK && q.d.foreignChanges == q.foreign && df.exclusiveLocked(q.ino) {
			q.d.nextCookie = max(q.d.nextCookie, res[i].Cookie)
			q.d.nextCookieValid = true
		}
	}
	return err
}

// noteUseLocked restarts the idle time of W on a directory, and of any inode's dirty marker.
func (df *deferrer) noteUseLocked(ino fabric.Ino, now fabric.Instant) {
	if n := df.meta.inodes[ino]; n != nil && n.state.Type == fabric.TypeDir {
		df.delegated[ino] = now
	}
	if m := df.markers.byIno[ino]; m != nil {
		m.lastUsed = now
	}
}

// idleCheckEvery is how often the node looks for idle directory rights, dirty markers and reservations.
const idleCheckEvery = 250 * time.Millisecond

// releaseIdleLocked clears dirty markers and releases W on directories where everything is published and nothing has
// happened for Config.Idle. The entries stay cached under D.
func (df *deferrer) releaseIdleLocked(ss *session) {
	now := df.deps.Boot()
	if now.Sub(ss.lastIdleCheck) < idleCheckEvery/2 {
		return
	}
	ss.lastIdleCheck = now
	df.markers.clearIdleLocked(ss, df.cfg.Idle)
	var back []rights.Grant
	for ino, used := range df.delegated {
		if now.Sub(used) < df.cfg.Idle || df.markers.hasPendingLocked(ino) {
			continue
		}
		delete(df.delegated, ino)
		if right, seq := ss.rights.Right(ino); right&rights.W != 0 && !ss.rights.Recalled(ino) {
			df.stepLocked(ss, rights.Downgraded{Ino: ino})
			back = append(back, rights.Grant{Ino: ino, Right: rights.W, Seq: seq, Epoch: ss.rights.Epoch(), Term: ss.rights.Term()})
		}
	}
	df.evictLocked(df.unusedAheadLocked())
	if len(back) > 0 {
		slices.SortFunc(back, func(a, b rights.Grant) int { return cmp.Compare(a.Ino, b.Ino) })
		df.workers.Go(func() { ss.link.Hub.Release(ss.ctx, back) }) // if this is lost, the hub recalls W when it needs it
	}
}
