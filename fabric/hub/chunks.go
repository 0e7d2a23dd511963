package hub

import (
	"context"
	"crypto/sha256"
	"errors"
	"iter"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/internal/group"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/pack"
	"github.com/spokefs/spokefs/storage/transfer"
	"github.com/spokefs/spokefs/storage/transfer/delta"
	"github.com/spokefs/spokefs/storage/transfer/slicing"
)

// Blobs returns the session's view of the namespace's blobs. It may fetch any of them, and those that it stores or asks
// about are pinned for it.
func (s *Session) Blobs() transfer.Blobs {
	return blobs{n: s.n, id: s.id, epoch: s.epoch, log: s.n.deps.Log, usable: s.usable}
}

// usable refuses a session that has ended, and writes by a read-only one.
func (s *Session) usable(write bool) error {
	switch s.err() {
	case nil:
	case error(fabric.Fenced):
		return storage.ErrDenied
	default:
		return storage.ErrUnavailable
	}
	if write && s.readOnly {
		return storage.ErrDenied
	}
	return nil
}

// Replica is Session.Blobs at a hub node that does not lead, since content is the same everywhere. It returns
// Unavailable if this node does not know the session (yet), and Denied if the ticket is not node's.
func (n *Namespace) Replica(node string, t namespace.Ticket) (transfer.Blobs, error) {
	usable := func(write bool) error {
		var s namespace.Session
		known := false
		n.view(func(v kv.View) { s, known = namespace.GetSession(v, t.Session) })
		switch {
		case !known || s.Epoch != t.Epoch:
			return storage.ErrUnavailable // it has ended, or this node lags; only the leader knows which
		case s.Node != node || !s.SameSecret(sha256.Sum256(t.Secret[:])):
			return storage.ErrDenied
		case write && s.ReadOnly:
			return storage.ErrDenied
		}
		return nil
	}
	switch err := usable(false); {
	case errors.Is(err, storage.ErrDenied):
		return nil, fabric.Denied
	case err != nil || n.deps.Anywhere == nil:
		return nil, fabric.Unavailable
	}
	return replica{blobs{n: n, id: t.Session, epoch: t.Epoch, log: n.deps.Anywhere, usable: usable}}, nil
}

// replica implements transfer.Blobs where the index may lag behind the leader's.
type replica struct{ blobs }

// Fetch implements transfer.Blobs. It looks for missing blobs again after a barrier.
func (r replica) Fetch(ctx context.Context, how transfer.Request, refs []storage.Ref) iter.Seq2[storage.Blob, error] {
	return func(yield func(storage.Blob, error) bool) {
		var late []storage.Ref
		for b, err := range r.blobs.Fetch(ctx, how, refs) {
			if errors.Is(err, storage.ErrNotExist) {
				late = append(late, b.Ref)
			} else if !yield(b, err) {
				return
			}
		}
		if len(late) == 0 {
			return
		}
		if err := r.log.Barrier(ctx); err != nil {
			yield(storage.Blob{}, storage.ErrUnavailable)
			return
		}
		for b, err := range r.blobs.Fetch(ctx, how, late) {
			if !yield(b, err) {
				return
			}
		}
	}
}

// FetchRange implements transfer.Blobs.
func (r replica) FetchRange(ctx context.Context, how transfer.Request, root storage.Ref, off, n int64) iter.Seq2[storage.Blob, error] {
	known := false
	r.n.view(func(v kv.View) { _, known = namespace.Locate(v, root) })
	if !known && !root.IsZero() && !root.External() { // if the root is indexed here, so is everything below it
		if err := r.log.Barrier(ctx); err != nil {
			return failed(storage.ErrUnavailable)
		}
	}
	return r.blobs.FetchRange(ctx, how, root, off, n)
}

// Put implements transfer.Blobs. It retries after a barrier, because a manifest node or a delta may name blobs that another hub
// node has just stored.
func (r replica) Put(ctx context.Context, c storage.Class, list []storage.Blob, owned ...*[]byte) error {
	namesOthers := func(b storage.Blob) bool { return b.Kind == storage.Node || isDelta(b) }
	if !slices.ContainsFunc(list, namesOthers) {
		return r.blobs.Put(ctx, c, list, owned...)
	}
	err := r.blobs.Put(ctx, c, list)
	if err == nil {
		bufpool.PutAll(owned)
	}
	if !errors.Is(err, storage.ErrInvalid) {
		return err
	}
	if err := r.log.Barrier(ctx); err != nil {
		return storage.ErrUnavailable
	}
	return r.blobs.Put(ctx, c, list, owned...)
}

// blobs implements transfer.Blobs for one session.
type blobs struct {
	n      *Namespace
	id     fabric.SessionID
	epoch  uint64
	log    Log                    // in which pins are proposed
	usable func(write bool) error // refuses a session that has ended, and writes by a read-only one
}

// check refuses a call that is not allowed or not possible now.
func (b blobs) check(write bool) error {
	if err := b.usable(write); err != nil {
		return err
	}
	if b.n.deps.Packs == nil {
		return storage.ErrUnavailable
	}
	return nil
}

func (b blobs) Fetch(ctx context.Context, how transfer.Request, refs []storage.Ref) iter.Seq2[storage.Blob, error] {
	if err := b.check(false); err != nil {
		return failed(err)
	}
	if len(refs) > storage.MaxBatch {
		return failed(storage.ErrInvalid)
	}
	how.ReaderVerifies = true
	whole := func(refs []storage.Ref) iter.Seq2[storage.Blob, error] {
		return b.recovering(ctx, b.n.fetch(ctx, how, refs))
	}
	if len(how.Bases) > 0 && b.n.deps.Hasher != nil {
		return b.n.inDeltas(ctx, how.Class, refs, how.Bases, whole)
	}
	return b.n.inSlices(how.Slices, whole(refs))
}

func (b blobs) FetchRange(ctx context.Context, how transfer.Request, root storage.Ref, off, n int64) iter.Seq2[storage.Blob, error] {
	if err := b.check(false); err != nil {
		return failed(err)
	}
	if root.External() {
		return b.n.fetchExternalRange(ctx, how, root, off, n)
	}
	return b.recovering(ctx, b.n.deps.Packs.FetchRange(ctx, how, root, off, n))
}

func (b blobs) Put(ctx context.Context, c storage.Class, list []storage.Blob, owned ...*[]byte) error {
	isWrite := c != storage.Scrub // even a read-only session may return blobs that the bucket has lost
	if err := b.check(isWrite); err != nil {
		return err
	}
	// A spoke has the digest key, so it could pass off any bytes as those of an external Ref.
	if len(list) > storage.MaxBatch || slices.ContainsFunc(list, func(b storage.Blob) bool { return b.Ref.External() }) {
		return storage.ErrInvalid
	}
	if c == storage.Scrub {
		return b.putRecovered(ctx, list)
	}
	n := b.n
	if !n.TakesUploads() {
		return storage.ErrNoSpace
	}
	var bases delta.Assembly
	if slices.ContainsFunc(list, isDelta) && n.deps.Hasher != nil {
		var err error
		list, err = n.rebuild(ctx, list, &bases)
		if err != nil {
			bases.Free()
			return err
		}
	}
	n.uploads.begin(n.deps.Boot())
	err := n.deps.Packs.PutFor(ctx, c, pack.Owner(b.id), list, owned...)
	bucketFailed := errors.Is(err, storage.ErrUnavailable) || errors.Is(err, storage.ErrNoSpace)
	n.uploads.end(!bucketFailed, n.deps.Boot())
	if err == nil { // otherwise the store may still be reading them
		bases.Free()
	}
	return err
}

// Missing implements transfer.Blobs. It logs a pin on the blobs that are present before it reports them, and starts over
// if one is collected in between.
func (b blobs) Missing(ctx context.Context, refs, dst []storage.Ref) ([]storage.Ref, error) {
	if err := b.check(true); err != nil {
		return dst, err
	}
	if len(refs) > storage.MaxBatch {
		return dst, storage.ErrInvalid
	}
	for range b.n.cfg.Races {
		out, raced, err := b.pin(ctx, refs, dst)
		if err != nil {
			return dst, err
		}
		if !raced {
			return out, nil
		}
	}
	return dst, storage.ErrUnavailable
}

// pin is one attempt at Missing. raced means that a blob disappeared before it was pinned.
func (b blobs) pin(ctx context.Context, refs, dst []storage.Ref) (missing []storage.Ref, raced bool, err error) {
	op := &namespace.Pin{Session: b.id, Epoch: b.epoch}
	b.n.view(func(v kv.View) {
		for i, l := range slices.Collect(namespace.LocateAll(v, refs)) {
			if l.Key != "" && !l.Gone {
				op.Refs = append(op.Refs, refs[i])
			} else {
				dst = append(dst, refs[i])
			}
		}
	})
	if len(op.Refs) == 0 {
		return dst, false, nil
	}
	res, err := group.Propose(ctx, b.log, b.n.deps.Wall(), op)
	switch {
	case err != nil:
		return nil, false, storage.ErrUnavailable
	case res[0].Raced:
		return nil, true, nil
	case res[0].Code == fabric.Fenced:
		return nil, false, storage.ErrDenied
	case res[0].Code != fabric.OK:
		return nil, false, storage.ErrUnavailable
	}
	return dst, false, nil
}

func failed(err error) iter.Seq2[storage.Blob, error] {
	return func(yield func(storage.Blob, error) bool) { yield(storage.Blob{}, err) }
}

// inSlices cuts the wanted blocks out of fetched chunks. Those of an imported object are cut where it is read.
func (n *Namespace) inSlices(wanted slicing.Wanted, fetch iter.Seq2[storage.Blob, error]) iter.Seq2[storage.Blob, error] {
	if wanted == nil || n.deps.Hasher == nil {
		return fetch
	}
	return func(yield func(storage.Blob, error) bool) {
		var scratch []byte
		for b, err := range fetch {
			isPackedChunk := b.Kind == storage.Chunk && !b.Ref.External()
			if err == nil && isPackedChunk && wanted[b.Ref] != 0 {
				scratch = slices.Grow(scratch, int(b.Ref.Len))
				b, err = n.deps.Hasher.Slice(b, wanted[b.Ref], scratch)
			}
			if !yield(b, err) {
				return
			}
		}
	}
}
