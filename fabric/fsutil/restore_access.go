package fsutil

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/notice"
)

// A restore opens nothing to anybody: it gives back no access that has been taken away since the snapshot, and what it takes out
// of a private directory stays private.

// narrowed returns a snapshot's inode with the permissions for its copy at a path.
func (r *restorer) narrowed(ctx context.Context, was fabric.Attr, to string) (fabric.Attr, error) {
	if was.Type == fabric.TypeSymlink {
		return was, nil
	}
	p, err := r.permissionsOf(ctx, was)
	if err == nil && r.leavesBucketRules(ctx, was, to) {
		p.Mode &^= 0o077
	}
	if len(Split(to)) == r.topDepth {
		for _, dir := range r.leftBehind {
			p = p.NarrowedTo(was.Type, dir.Entering())
		}
	}
	was.SetPermissions(p)
	return was, err
}

// keptClosed returns a snapshot's directory with the permissions that it may give to one that is there, whose own entries stay.
func (r *restorer) keptClosed(ctx context.Context, was, now fabric.Attr) fabric.Attr {
	p := was.Permissions()
	if r.withAccess || was.Type != fabric.TypeDir || !p.Withdraws(was.Type, now.Permissions()) || r.isEmptyDir(ctx, now) {
		return was
	}
	was.SetPermissions(p.Following(was.Type, now.Permissions()))
	return was
}

// noteLeftBehind finds the directories that are above a restore's source, but not above its destination. along ends with the source.
func (r *restorer) noteLeftBehind(ctx context.Context, along []fabric.Attr, from, to []string) error {
	shared := 0
	for shared < min(len(from), len(to)) && from[shared] == to[shared] {
		shared++
	}
	r.topDepth = max(len(to), 1)
	dirs := along[:len(along)-1]
	if len(to) == 0 && len(from) > 0 { // the root keeps its own permissions
		dirs = along
	}
	for depth := len(from) - len(along); depth > shared; depth-- { // those above the snapshot's own directory, as they are now
		if a, err := statPath(ctx, r.fs, from[:depth]); err == nil {
			if r.hasBucketRules(ctx, a.Ino) {
				a.Mode &^= 0o077
			}
			r.leftBehind = append(r.leftBehind, a.Permissions())
		} else if !isMissing(err) {
			return err
		}
	}
	for i, a := range dirs {
		if depth := len(from) - len(along) + 1 + i; depth <= shared {
			continue
		}
		p, err := r.permissionsOf(ctx, a)
		if err != nil {
			return err
		}
		if r.hasBucketRules(ctx, a.Ino) {
			p.Mode &^= 0o077
		}
		r.leftBehind = append(r.leftBehind, p)
	}
	return nil
}

func (r *restorer) permissionsOf(ctx context.Context, was fabric.Attr) (fabric.Permissions, error) {
	if r.withAccess {
		return was.Permissions(), nil
	}
	return fabric.PermissionsOfCopy(ctx, r.fs, was)
}

// hasBucketRules reports whether a directory may have the policy or the ACLs of an S3 bucket, which can keep others out.
func (r *restorer) hasBucketRules(ctx context.Context, dir fabric.Ino) bool {
	names, err := r.fs.ListXattr(ctx, dir)
	return err != nil || slices.ContainsFunc(names, func(name string) bool {
		return strings.HasPrefix(name, "trusted.spokefs.s3.policy.") || strings.HasPrefix(name, "trusted.spokefs.s3.ownership.")
	})
}

// leavesBucketRules reports whether a directory's copy at a path lacks the rules of its bucket. A restore never brings those
// back, because they can also let others in. So the mode must take their place.
func (r *restorer) leavesBucketRules(ctx context.Context, was fabric.Attr, to string) bool {
	if was.Type != fabric.TypeDir || !r.hasBucketRules(ctx, was.Ino) {
		return false
	}
	now, err := Lookup(ctx, r.fs, to)
	return err != nil || now.Ino != was.Ino.Live() && !r.hasBucketRules(ctx, now.Ino)
}

// tally counts paths, and keeps one as an example.
type tally struct {
	count   int
	example string
}

func (t *tally) add(path string) { t.count, t.example = t.count+1, min(cmp.Or(t.example, path), path) }

// noteNarrowed follows the restore of an inode that had other permissions in the snapshot.
func (r *restorer) noteNarrowed(ctx context.Context, given fabric.Attr, had fabric.Permissions, to string) {
	if given.Permissions() == had {
		return
	}
	kind := &r.withheld
	if r.leavesBucketRules(ctx, given, to) {
		kind = &r.closed
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	kind.add(to)
}

func (r *restorer) reportNarrowed(ctx context.Context) {
	if t := r.withheld; t.count > 0 {
		notice.Send(ctx, fmt.Sprintf("owners or modes are narrower than in the snapshot, for example of %+.200q (%d in all), "+
			"so that nobody gains access; to undo a chmod or a chown, restore in place with --with-access", t.example, t.count))
	}
	if t := r.closed; t.count > 0 {
		notice.Send(ctx, fmt.Sprintf("S3 policies and ACLs are not restored, so the directories of buckets, such as %+.200q (%d in all), "+
			"are open only to their owners; set the rules again, and then the mode", t.example, t.count))
	}
}
