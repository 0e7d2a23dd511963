package warmup

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"sync"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
)

// Limits of an admin.Holder.
const (
	maxHolderName   = 128
	maxHolderGroups = 1024
)

func validateHolder(h *admin.Holder) error {
	switch {
	case h.Name == "" || len(h.Name) > maxHolderName:
		return fmt.Errorf("%w: a holder's name must have 1 to %d bytes, got %d", fabric.Invalid, maxHolderName, len(h.Name))
	case len(h.Groups) > maxHolderGroups:
		return fmt.Errorf("%w: a holder may have %d groups, got %d", fabric.Invalid, maxHolderGroups, len(h.Groups))
	}
	return nil
}

// userView narrows root's view of a portal, for one scan, to the files that a user may read and the directories that
// the user may list. It is not simply the user's own view, because that takes only fabric.MaxGroups groups, and a
// walk of it would fail at the first directory that is closed.
type userView struct {
	fabric.FS
	as      func(fabric.Cred) fabric.FS
	user    *admin.Holder
	allowed sync.Map // its keys are questions
}

type question struct {
	uid, gid uint32
	mode     uint16
	want     fabric.Perm
}

// require returns Denied unless the user has the permissions on an inode.
func (v *userView) require(ctx context.Context, a *fabric.Attr, want fabric.Perm) error {
	who := fabric.Cred{UID: v.user.UID, GID: v.user.GID}
	if slices.Contains(v.user.Groups, a.GID) {
		who.Groups = []uint32{a.GID}
	}
	if who.May(a, want) != want {
		return fabric.Denied
	}
	// The portal has the last word, because it ignores groups outside the spoke's grant.
	q := question{a.UID, a.GID, a.Mode, want}
	if _, ok := v.allowed.Load(q); ok {
		return nil
	}
	if got, err := v.as(who).Access(ctx, a.Ino, want); err != nil {
		return err
	} else if got != want {
		return fabric.Denied
	}
	v.allowed.Store(q, nil)
	return nil
}

func neededToRead(a *fabric.Attr) fabric.Perm {
	if a.Type == fabric.TypeDir {
		return fabric.PermRead | fabric.PermExec
	}
	return fabric.PermRead
}

// Walk looks names up one by one, so that its error says nothing about what a closed directory contains.
func (v *userView) Walk(ctx context.Context, dir fabric.Ino, names []string) (found []fabric.Attr, err error) {
	at, err := v.FS.Stat(ctx, dir)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if at.Type != fabric.TypeDir {
			return found, fabric.NotDir
		}
		if err := v.require(ctx, &at, fabric.PermExec); err != nil {
			return found, err
		}
		next, err := v.FS.Walk(ctx, at.Ino, []string{name})
		if err != nil {
			return found, err
		}
		at, found = next[0], append(found, next[0])
	}
	return found, nil
}

// ReadDir leaves out what the user may not read.
func (v *userView) ReadDir(ctx context.Context, dir fabric.Ino, from fabric.Pos) iter.Seq2[fabric.Entry, error] {
	return func(yield func(fabric.Entry, error) bool) {
		for e, err := range v.FS.ReadDir(ctx, dir, from) {
			if err != nil {
				yield(e, err)
				return
			}
			if e.Attr.Type == fabric.TypeNone {
				e.Attr, err = v.FS.Stat(ctx, e.Attr.Ino)
			}
			if err == nil {
				err = v.require(ctx, &e.Attr, neededToRead(&e.Attr))
			}
			if code := fabric.CodeOf(err); code == fabric.Denied || code == fabric.Stale || code == fabric.Held {
				continue
			}
			if !yield(e, err) {
				return
			}
		}
	}
}
