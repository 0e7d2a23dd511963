package recovery

import (
	"context"
	"errors"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
	"github.com/spokefs/spokefs/storage"
)

// A process can die after the hub has applied a publish, and before the journal says so. That publish had the file's records up
// to some point, and the mtime of the last of them. So a replay can find it without having been told of it.

// filesPerPeek is within what the hub answers at once.
const filesPerPeek = 1024

// catchUpBeforeOps brings recovered files up to date before their deferred ops leave, and returns those that still have
// unpublished writes. Such files are published without W, so the hub would refuse them for any version that they do not name.
func (rv *Recoverer) catchUpBeforeOps(ctx context.Context, files []*recoveredFile, sameSession bool) ([]*recoveredFile, error) {
	ss, err := rv.Hub.AwaitSession(ctx)
	if err != nil {
		return nil, err
	}
	for some := range slices.Chunk(files, filesPerPeek) {
		inos := make([]fabric.Ino, len(some))
		for i, u := range some {
			inos[i] = u.Ino
		}
		var states []namespace.Inode
		err := ss.Ask(ctx, func(ctx context.Context) (err error) {
			states, err = ss.Hub.Peek(ctx, inos)
			return err
		})
		for i := 0; i < min(len(states), len(some)) && err == nil; i++ {
			err = rv.catchUp(ctx, ss, &some[i].Recovered, states[i], sameSession)
		}
		if err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(files, func(u *recoveredFile) bool { return len(u.Records) == 0 }), nil
}

// catchUp is catchUpBeforeOps for one file, of which state is a peek.
func (rv *Recoverer) catchUp(
	ctx context.Context, ss *remote.Session, u *dirty.Recovered, state namespace.Inode, sameSession bool,
) (err error) {
	if u.Note == nil || state.Iver <= u.Note.Iver || rv.restoredSince(u) {
		return nil
	}
	// After a lost session, the change may be an undo of this file's promise. The ops that follow the file must then be lost.
	mayBeOwnChange := sameSession && state.Iver > u.Base
	if state.Partial && (mayBeOwnChange || u.HasMtime(state.Mtime)) {
		if state, err = ss.PeekWhole(ctx, u.Ino); err != nil {
			return err
		}
	}
	if mayBeOwnChange && u.IsUnwritten(rv.Hasher, &state) {
		u.Base = state.Iver
		return nil
	}
	_, err = rv.dropPublished(ctx, u, &state)
	return err
}

// dropPublished looks for a publish of the oldest recovered writes in an inode of the hub. If it finds one, it makes that content
// the base of the others, in the journal too.
func (rv *Recoverer) dropPublished(ctx context.Context, u *dirty.Recovered, state *namespace.Inode) (found bool, err error) {
	isUnchanged := state.Iver <= u.Base && rv.hasBase(u, state)
	if isUnchanged || state.Type != fabric.TypeFile || rv.restoredSince(u) {
		return false, nil
	}
	for count, version := range u.VersionsLike(state) {
		same, err := rv.isPublishOf(ctx, u, count, &version, state)
		if err != nil && !isUnreadable(err) {
			return false, err
		}
		if same {
			rv.Journal.NotePublished(u, count, state)
			return true, nil
		}
	}
	return false, nil
}

// maxCompared limits the files that a start reads whole. A larger one is parked instead.
const maxCompared = 1 << 30

// isPublishOf reports whether an inode has the version that count recovered writes have made.
func (rv *Recoverer) isPublishOf(
	ctx context.Context, u *dirty.Recovered, count int, v *content.Version, state *namespace.Inode,
) (bool, error) {
	// A publish adds one to the change attribute for each record. Any further change may be a write that has kept the mtime.
	onlyOwnChanges := state.Iver == u.Base+uint64(count) || state.Iver == u.Base
	switch {
	case onlyOwnChanges:
		return rv.hasWrites(ctx, v, state)
	case u.Note == nil || v.Size > maxCompared:
		return false, nil
	}
	return rv.hasRange(ctx, v, state, 0, v.Size)
}

// isUnreadable reports whether content is gone for good, so that it is equal to nothing.
func isUnreadable(err error) bool {
	return errors.Is(err, storage.ErrChanged) || errors.Is(err, storage.ErrCorrupt) || errors.Is(err, storage.ErrNotExist)
}
