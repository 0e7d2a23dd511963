package recovery

import (
	"bytes"
	"cmp"
	"context"

	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/storage"
)

// restoredSince reports whether the hub may have lost changes that came before the recovered writes.
func (rv *Recoverer) restoredSince(u *dirty.Recovered) bool {
	history := cmp.Or(u.Records[0].History, rv.cfg.History)
	if u.Note != nil {
		history = u.Note.History
	}
	return history != 0 && history != rv.History.Load()
}

// hasBase reports whether an inode at the hub has the content that the recovered writes were made over.
func (rv *Recoverer) hasBase(u *dirty.Recovered, state *namespace.Inode) bool {
	if u.Note != nil {
		return dirty.SameContent(rv.Hasher, &state.Content, &u.Note.Content)
	}
	return state.Iver == u.Base && !rv.reusedVersion(u, state)
}

// reusedVersion reports whether a restored hub has changed an inode after the recovered writes. Its version may then be
// that of their base by chance.
func (rv *Recoverer) reusedVersion(u *dirty.Recovered, state *namespace.Inode) bool {
	return rv.restoredSince(u) && state.Ctime > u.LastWritten()
}

// mayPublish reports whether recovered writes may be applied to an inode as the hub has it.
func (rv *Recoverer) mayPublish(ctx context.Context, u *dirty.Recovered, state *namespace.Inode, outlivedLock bool) (bool, error) {
	hasBase := rv.hasBase(u, state)
	sameVersion := state.Iver == u.Base || u.Note != nil && state.Iver == u.Note.Iver
	// The node's own rename or chmod may have lost its reply.
	unwritten := !rv.restoredSince(u) && u.IsUnwritten(rv.Hasher, state)
	seemsUnchanged := hasBase && sameVersion || unwritten
	if seemsUnchanged && !rv.reusedVersion(u, state) && !outlivedLock {
		return true, nil
	}
	if rv.restoredSince(u) && !hasBase { // a marker keeps other nodes away, but does not keep the hub from going back
		return false, nil
	}
	return rv.Hub.HasMarker(ctx, u.Ino)
}

// hasWrites reports whether an inode has the size of a version, and its bytes wherever those are unpublished writes.
func (rv *Recoverer) hasWrites(ctx context.Context, v *content.Version, state *namespace.Inode) (bool, error) {
	if v.Size != state.Size {
		return false, nil
	}
	for i := range v.Over {
		if same, err := rv.hasRange(ctx, v, state, v.Over[i].Off, min(v.Over[i].End(), v.Size)); !same {
			return false, err
		}
	}
	return true, nil
}

// hasRange reports whether an inode has a version's bytes from off up to end.
func (rv *Recoverer) hasRange(ctx context.Context, v *content.Version, state *namespace.Inode, off, end int64) (bool, error) {
	atHub := content.Version{Base: state.Content}
	step := min(max(end-off, 0), 1<<20)
	mine, theirs := make([]byte, step), make([]byte, step)
	for ; off < end; off += step {
		n := min(step, end-off)
		if err := rv.Content.Read(ctx, v, mine[:n], off, storage.Demand, nil); err != nil {
			return false, err
		}
		if err := rv.Content.Read(ctx, &atHub, theirs[:n], off, storage.Demand, nil); err != nil {
			return false, err
		}
		if !bytes.Equal(mine[:n], theirs[:n]) {
			return false, nil
		}
	}
	return true, nil
}
