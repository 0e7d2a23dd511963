// Package recovery decides what becomes of unpublished writes after a restart, a lost session or a restore of the hub.
//
// The invariant: they are published only if no other site has changed the file, and never merged with such a change. Otherwise
// they are parked.
package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/journaling"
	"github.com/spokefs/spokefs/fabric/spoke/internal/markers"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
	"github.com/spokefs/spokefs/fabric/spoke/internal/writeback"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
)

// Hub is what this package needs of remote.Client.
type Hub interface {
	AwaitSession(context.Context) (*remote.Session, error)
	Current() *remote.Session
	SendRepeatable(context.Context, fabric.Ino, namespace.Op) (namespace.OpResult, error)
	Resolver() remote.Resolver
	HasMarker(context.Context, fabric.Ino) (bool, error)
	HasMarkerIn(*remote.Session, fabric.Ino) (bool, error)
}

// Deps are the parts that a Recoverer uses.
type Deps struct {
	*env.Env
	Meta    *meta.Cache
	Journal *journaling.Journal
	Closed  *order.Tracker
	Hasher  *chunk.Hasher
	Hub     Hub
	Content *content.Store
	Files   *writeback.Writer
}

// Recoverer recovers the writes to one namespace. It has no state of its own.
type Recoverer struct {
	Deps
	cfg Config
}

// Config says what a replay may rely on.
type Config struct {
	Inodes   int    // as in spoke.Config
	History  uint64 // as in spoke.Deps
	ReadOnly bool   // the session may change nothing
}

// New returns a Recoverer.
func New(cfg Config, d Deps) *Recoverer {
	return &Recoverer{Deps: d, cfg: cfg}
}

// recoveredFile is the writes to one file that an earlier process did not publish.
type recoveredFile struct {
	dirty.Recovered
	file *dirty.File // set by load; its flush stays locked until resolve
	// afterLostOp means that the file was first written after a damaged op, which may have been its create.
	afterLostOp bool
}

// Replay recovers what an earlier process wrote and did not publish, before anything is served. If the session is the
// same, it still has its W rights. We reclaim them before we listen for recalls, so other nodes get them only after the
// publish. See "Restarts" in docs/internals/coherence.md.
func (rv *Recoverer) Replay(ctx context.Context, sameSession bool, listen func()) error {
	if err := (&replay{Recoverer: rv}).run(ctx, sameSession, listen); err != nil {
		return fmt.Errorf("spoke: replay: %w", err)
	}
	return nil
}

// replay is one call of Replay.
type replay struct {
	*Recoverer
	steps *meta.Replay // set by replayOps
	// background has the files that replayOps has left to the flusher, because they or their ops wait for an upload.
	background []fabric.Ino
}

func (rv *replay) run(ctx context.Context, sameSession bool, listen func()) error {
	ops, todo, err := rv.readJournal()
	if err != nil {
		return err
	}
	if len(ops) > 0 {
		if todo, err = rv.catchUpBeforeOps(ctx, todo, sameSession); err != nil {
			return err
		}
	}
	todo, err = rv.replayOps(ctx, ops, todo)
	if err != nil {
		return err
	}
	if !rv.cfg.ReadOnly {
		if err := rv.releaseOldClaims(ctx, todo); err != nil {
			return err
		}
	}
	if len(todo) > 0 {
		rv.Log.Info("recovering unpublished writes from the journal", "files", len(todo), "session", sameSession)
	}
	if sameSession {
		rv.reclaimWriteRights(ctx, todo)
	}
	listen()
	var errs []error
	for _, u := range todo { // continue after an error, because loaded files must be unlocked
		errs = append(errs, rv.resolve(ctx, u))
	}
	rv.steps.End()
	return errors.Join(errs...)
}

// readJournal returns the journal's deferred ops, and its unpublished writes by file.
func (rv *Recoverer) readJournal() (ops []oplog.Op, todo []*recoveredFile, err error) {
	files := map[fabric.Ino]*recoveredFile{}
	notes := rv.Journal.TakeNotes()
	damaged := map[uint64]bool{} // the queues that have lost an op so far
	err = rv.Journal.Replay(func(r journal.Record, p journal.Place) error {
		if r.Type == journal.Step {
			op, err := rv.readOp(&r, p)
			if errors.Is(err, storage.ErrCorrupt) {
				rv.Log.Error("the journal's disk has damaged a change of names; parking or skipping its writer's later ones")
				rv.Journal.Free(p)
				damaged[oplog.QueueOf(&r)] = true
				return nil
			}
			if err != nil {
				return err
			}
			op.Skip = damaged[0] || damaged[op.Rule.Queue]
			ops = append(ops, op)
			if u := files[op.Subject()]; u != nil { // the process may have died before it noted the file's new version
				u.Base = max(u.Base, op.Version)
			}
			return nil
		}
		u := files[r.Ino]
		if r.Type == journal.Promised {
			if u != nil {
				u.SyncedSeq = max(u.SyncedSeq, r.Seq)
			}
			return nil
		}
		if u == nil {
			u = &recoveredFile{Ino: r.Ino, Note: dirty.DecodeNote(notes[r.Seq])}
			u.afterLostOp = len(damaged) > 0
			files[r.Ino] = u
			todo = append(todo, u)
		}
		u.Base = max(u.Base, r.Base)
		u.Records = append(u.Records, r)
		u.Places = append(u.Places, p)
		return nil
	})
	oplog.ApplyNotes(ops, notes)
	return ops, todo, err
}

func (rv *Recoverer) readOp(r *journal.Record, p journal.Place) (oplog.Op, error) {
	data := make([]byte, r.Len)
	if err := rv.Journal.ReadAt(p, data, 0); err != nil {
		return oplog.Op{}, err
	}
	return oplog.Decode(r, p, data)
}

// replayOps sends the deferred ops of an earlier process, with the files that they wait for. It returns the other files.
func (rv *replay) replayOps(ctx context.Context, ops []oplog.Op, files []*recoveredFile) ([]*recoveredFile, error) {
	byIno := map[fabric.Ino]*dirty.Recovered{}
	for _, u := range files {
		byIno[u.Ino] = &u.Recovered
	}
	for i := range ops {
		for _, v := range ops[i].Rule.Follows {
			u := byIno[v.Ino]
			if u == nil || u.Records[0].Seq > v.Seq {
				continue
			}
			if u.Note == nil || rv.restoredSince(u) { // its base is unknown, or may be gone
				ops[i].Skip = true
			}
		}
	}
	rv.steps = rv.Meta.BeginReplay(ops, byIno)
	loaded := rv.steps.Loaded
	rv.Files.FlushFollowed(rv.steps.Flush)
	if err := rv.awaitOpsOrStall(ctx, byIno); err != nil {
		return nil, err
	}
	for _, v := range loaded {
		delete(byIno, v.Ino)
	}
	for _, ino := range rv.background {
		delete(byIno, ino)
	}
	return slices.DeleteFunc(files, func(u *recoveredFile) bool { return byIno[u.Ino] == nil }), nil
}

// uploadPatience is how long a start waits for the uploads that recovered ops follow. They take about order.Lag, unless the bucket
// is full or down. Then one writer's upload must not keep the node from all others.
const uploadPatience = 5 * time.Second

// awaitOpsOrStall returns once the hub has the recovered ops and their files, or once the node can serve without them.
func (rv *replay) awaitOpsOrStall(ctx context.Context, files map[fabric.Ino]*dirty.Recovered) error {
	for {
		patient, cancel := context.WithTimeout(ctx, uploadPatience)
		err := rv.awaitOpsAndFiles(patient)
		stalled := err != nil && patient.Err() != nil && ctx.Err() == nil
		cancel()
		if !stalled {
			return err
		}
		hasBase := func(u *dirty.Recovered) bool { return u.Note != nil && !rv.restoredSince(u) }
		if left, ok := rv.steps.LeaveToBackground(files, hasBase); ok {
			rv.Log.Warn("serving before the hub has all changes of the last run, which wait for uploads", "files", len(left))
			rv.background = left
			return nil
		}
	}
}

func (rv *replay) awaitOpsAndFiles(ctx context.Context) error {
	if err := rv.steps.AwaitOps(ctx); err != nil {
		return err
	}
	if err := rv.Files.AwaitPublished(ctx, rv.steps.Loaded); err != nil {
		// The ops are gone by now, so the next start recovers these files like any other.
		return &fabric.Error{Op: "publish", Code: fabric.Unavailable, Err: err}
	}
	return nil
}

// releaseOldClaims releases the inode reservations of earlier processes, and their dirty markers except for files that have writes
// in the journal. Call it after replayOps.
func (rv *replay) releaseOldClaims(ctx context.Context, todo []*recoveredFile) error {
	written := slices.Clone(rv.background)
	for _, u := range todo {
		written = append(written, u.Ino)
	}
	slices.Sort(written)
	for first, more := fabric.Ino(0), true; more; {
		op := markers.KeepOnly(written, first)
		first = op.Last + 1
		more = op.Last != markers.LastIno
		res, err := rv.Hub.SendRepeatable(ctx, op.First, op)
		if err != nil {
			return err
		}
		if res.Number > 0 {
			rv.steps.KeepMarkers(op.Keep)
		}
	}
	for _, ino := range rv.background {
		rv.steps.EndFile(ino)
	}
	if len(rv.background) > 0 { // queued creates may still need their reservations
		return nil
	}
	_, err := rv.Hub.SendRepeatable(ctx, 0, &namespace.ReserveInodes{})
	return err
}

// reclaimTimeout bounds reclaimWriteRights. The hub grants a W that is still ours at once, and other nodes wait
// meanwhile.
const reclaimTimeout = 5 * time.Second

// reclaimWriteRights requests W on the recovered files. Those that it does not get are requested again later, behind
// other nodes.
func (rv *replay) reclaimWriteRights(ctx context.Context, todo []*recoveredFile) {
	ctx, cancel := context.WithTimeout(ctx, reclaimTimeout)
	defer cancel()
	batch := min(1024, max(1, rv.cfg.Inodes/2)) // inodes that are not dirty yet could be evicted
	for part := range slices.Chunk(todo, batch) {
		wants := make([]rights.Want, len(part))
		for i, u := range part {
			wants[i] = rights.Want{Ino: u.Ino, Right: rights.W}
		}
		if _, err := rv.Hub.Resolver().AcquireAll(ctx, wants); err != nil {
			rv.Log.Warn("cannot reclaim write rights for recovered files; will retry", "files", len(part), "err", err)
			continue
		}
		for _, u := range part {
			if f := rv.steps.OwnedFile(u.Ino); f != nil {
				rv.load(u, f)
			}
		}
	}
}

// load applies recovered writes to a file, and locks its flush until resolve has decided.
func (rv *replay) load(u *recoveredFile, f *dirty.File) {
	f.Flush.Lock()
	u.file = f
	rv.steps.Load(f, &u.Recovered)
}

// resolve decides about a file's recovered writes, and unlocks its flush.
func (rv *replay) resolve(ctx context.Context, u *recoveredFile) error {
	err := rv.publishOrPark(ctx, u)
	if u.file == nil {
		return err
	}
	if err != nil {
		u.file.AbandonReplay()
	}
	u.file.Flush.Unlock()
	return err
}

// publishOrPark drops those of a file's recovered writes that the hub already has. It lets the others be flushed if their base is
// unchanged and they have not outlived a lock. Otherwise it parks them.
func (rv *replay) publishOrPark(ctx context.Context, u *recoveredFile) error {
	restored := rv.restoredSince(&u.Recovered) // the restored hub may have lost the file
	if u.file == nil {
		f, _, err := rv.Files.OpenForWrite(ctx, u.Ino)
		mayBeDropped := u.SyncedSeq == 0 && !restored && !u.afterLostOp
		switch code := fabric.CodeOf(err); {
		case code == fabric.Stale && mayBeDropped: // removed meanwhile, and nobody had it open
			rv.Journal.Free(u.Places...)
			rv.steps.EndFile(u.Ino)
			return nil
		case code == fabric.Held, code == fabric.Stale, code == fabric.Denied:
			return rv.parkWithoutW(ctx, u)
		case err != nil:
			return err
		}
		rv.load(u, f)
	}
	f := u.file
	state := rv.Meta.FileState(u.Ino).AtHub
	if restored && dirty.CreatedAfter(&state.Attr, u.LastWritten()) {
		return rv.parkOverOwnBase(ctx, u, &state)
	}
	found, err := rv.dropPublished(ctx, &u.Recovered, &state)
	if err != nil {
		return err
	}
	if found {
		rv.steps.Load(f, &u.Recovered) // again, without the records that the journal has freed
	}
	if len(u.Records) == 0 {
		rv.Files.DiscardFile(f)
		return nil
	}
	ours, err := rv.mayPublish(ctx, &u.Recovered, &state, f.OutlivedLock(rv.Hub.Current().Tag()))
	if err != nil {
		return err
	}
	if restored && f.Truncates() {
		ours = false
	}
	if ours {
		rv.confirmBase(f)
		if v, _ := f.Newest(); state.Nlink > 0 {
			rv.Closed.Recover(state.UID, v)
		}
		f.EndReplay()
		rv.Files.Wake()
		return nil
	}
	same, err := rv.hasWrites(ctx, new(f.Content()), &state)
	if err != nil && !isUnreadable(err) {
		return err
	}
	if !same {
		return rv.parkOverOwnBase(ctx, u, &state)
	}
	rv.Files.DiscardFile(f)
	return nil
}

// parkWithoutW parks the recovered writes to a file that is held for another site, was removed, or is no longer covered by the
// access grant.
func (rv *replay) parkWithoutW(ctx context.Context, u *recoveredFile) error {
	state, err := rv.Hub.Resolver().LoadInode(ctx, u.Ino, false)
	if err != nil && fabric.CodeOf(err) != fabric.Stale {
		return err
	}
	if _, err := rv.dropPublished(ctx, &u.Recovered, &state); err != nil {
		return err
	}
	if len(u.Records) == 0 {
		rv.steps.EndFile(u.Ino)
		return nil
	}
	rv.load(u, rv.steps.FileToPark(u.Ino, &state))
	return rv.parkOverOwnBase(ctx, u, &state)
}

// parkOverOwnBase parks loaded writes over the content that they were made over, and never over other content that the hub
// has now.
func (rv *Recoverer) parkOverOwnBase(ctx context.Context, u *recoveredFile, state *namespace.Inode) error {
	if !rv.hasBase(&u.Recovered, state) {
		u.file.UseNotedBase(&u.Recovered, rv.restoredSince(&u.Recovered), rv.Now())
	}
	return rv.Files.Park(ctx, u.file)
}

func (rv *Recoverer) confirmBase(f *dirty.File) {
	rv.Meta.ConfirmBase(f)
	rv.Journal.WriteNote(f)
}
