package fsutil

import (
	"cmp"
	"context"
	"path"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/retry"
)

// A restored file normally exists beside the one that it replaces for a moment, and files come in the order of their
// directory. This file handles those for which a quota has no room that way, although the result would fit.

// maxPostponed bounds the files that wait for the end of a restore.
const maxPostponed = 1 << 18

type postponedFile struct {
	was    fabric.Attr
	dir    fabric.Ino
	to     string
	growth int64 // in bytes, if it takes the place of the present file
}

// postpone leaves a file to finish, and reports whether it could.
func (r *restorer) postpone(ctx context.Context, was fabric.Attr, dir fabric.Ino, to string) bool {
	now, _ := r.fs.Lookup(ctx, dir, path.Base(to)) // a missing file has no size
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.postponed) == maxPostponed {
		return false
	}
	r.postponed = append(r.postponed, postponedFile{was, dir, to, was.Used - now.Used})
	return true
}

// finish restores the postponed files, those that free the most first. It returns err instead if that is not nil.
func (r *restorer) finish(ctx context.Context, err error) error {
	if err != nil {
		return err
	}
	slices.SortStableFunc(r.postponed, func(a, b postponedFile) int { return cmp.Compare(a.growth, b.growth) })
	for _, f := range r.postponed {
		if err := r.passOverIfLost(f.to, r.overwriteOnceFree(ctx, &f)); err != nil {
			return err
		}
	}
	return nil
}

// A node returns the room that it has reserved ten seconds after its last write. A restore pauses for that.
const (
	reservationPause     = time.Second
	maxReservationPauses = 20
)

// overwriteOnceFree is overwrite, which it repeats while only the reservations of other nodes are in the way.
func (r *restorer) overwriteOnceFree(ctx context.Context, f *postponedFile) error {
	for {
		err := r.overwrite(ctx, f)
		if fabric.CodeOf(err) != fabric.Quota || r.pauses == maxReservationPauses || !r.fits(ctx, f) {
			return err
		}
		r.pauses++
		if !retry.Sleep(ctx, reservationPause) {
			return ctx.Err()
		}
	}
}

// fits reports whether a file has room beside what is published.
func (r *restorer) fits(ctx context.Context, f *postponedFile) bool {
	usage, err := fabric.StatFSAt(ctx, r.fs, f.dir)
	return err == nil && usage.FreeBytes >= f.growth && usage.FreeInodes > 0
}

// overwrite gives the present file the snapshot's content in one step, which needs room only for the difference. A file
// with several names is replaced after all, or the others would change too.
func (r *restorer) overwrite(ctx context.Context, f *postponedFile) error {
	now, err := r.fs.Lookup(ctx, f.dir, path.Base(f.to))
	hasOtherNames := now.Nlink > 1 && now.Ino != f.was.Ino.Live()
	copied := r.linked[f.was.Ino]
	switch {
	case err == nil && copied == now.Ino:
		return nil
	case err != nil, now.Type != fabric.TypeFile, hasOtherNames, copied != 0:
		return r.restoreFile(ctx, f.was, f.dir, path.Base(f.to))
	}
	if _, err := r.fs.Clone(ctx, now.Ino, []fabric.Part{{Ino: f.was.Ino, Len: -1}}); err != nil {
		return err
	}
	if f.was.Nlink > 1 && len(r.linked) < maxLinked {
		r.linked[f.was.Ino] = now.Ino
	}
	return copyAttrs(ctx, r.fs, f.was, now.Ino)
}
