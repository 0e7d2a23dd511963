package s3

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync"

	"github.com/versity/versitygw/backend"
	"github.com/versity/versitygw/s3err"
	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/protocols/internal/overwrite"
)

// target is a key that is to be written, and the conditions on what it has now.
type target struct {
	path
	ifMatch, ifNoneMatch *string
	// only is the version that the key must still have, if it is not zero. Otherwise errSourceChanged.
	only fabric.Cond
	acl  string // empty: private
	// sources has the permissions of what is copied.
	sources []sourceLimit
}

// errSourceChanged ends a copy of an object onto itself that would undo another client's write.
var errSourceChanged = errors.New("the object changed during the copy")

// filler gives a new file its content. It calls ready once the file's headers may be stored beside its own work. That is after
// it has opened the file, because an open during a change of the attributes must ask the hub.
type filler func(ino fabric.Ino, ready func()) (content, error)

// write makes an object: it creates a file without a name, has fill give it its content, and binds it to the
// key in one step. It returns the file's attributes as they were then.
func (v *view) write(ctx context.Context, to *target, m meta, fill filler) (fabric.Attr, error) {
	dirs, _ := to.parent()
	a, err := retryOvertaken(ctx, func() (a fabric.Attr, err error) {
		if to.ifMatch != nil || to.ifNoneMatch != nil { // before the body is read
			if _, _, err := v.evaluate(ctx, to); err != nil {
				return a, err
			}
		}
		// Missing directories are created only when the content is complete, or listings would show them.
		dir, _, err := v.deepestDir(ctx, dirs)
		if err != nil {
			return a, err
		}
		return v.makeUnnamed(ctx, dir)
	})
	if err != nil {
		return a, err
	}
	ino := a.Ino
	var annotating errgroup.Group
	c, err := fill(ino, func() { annotating.Go(func() error { return v.annotate(ctx, ino, to, m) }) })
	if err = cmp.Or(err, annotating.Wait()); err == nil {
		_, err = v.reauthorize(ctx, nil)
	}
	if err == nil {
		if surelyFit(c, m, to.acl) {
			ctx = caller.WithDescription(ctx)
		}
		err = v.save(ctx, ino, fabric.ContentXattr, c)
	}
	if err == nil {
		made := a
		if a, err = retryOvertaken(ctx, func() (fabric.Attr, error) { return v.bind(ctx, &made, to) }); err != nil {
			v.pruneImplicit(ctx, dirs)
		}
	}
	if err != nil {
		v.discard(ctx, ino)
	}
	return a, err
}

// annotate stores a new object's headers and ACL, and looks its key up for bind. The round trips overlap.
func (v *view) annotate(ctx context.Context, ino fabric.Ino, to *target, m meta) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { v.Walk(ctx, v.Root(), to.segments) })
	if err := v.save(ctx, ino, metaXattr, m); err != nil || to.acl == "" {
		return err
	}
	return v.setObjectACL(ctx, ino, to.acl)
}

// surelyFit reports whether one file has ample room for these values as xattrs.
func surelyFit(values ...any) bool {
	p, err := json.Marshal(values)
	return err == nil && len(p) <= fabric.MaxXattrs/2
}

func (v *view) makeUnnamed(ctx context.Context, dir fabric.Ino) (fabric.Attr, error) {
	a, _, err := v.Make(ctx, dir, "", fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644})
	return a, failed(ctx, err)
}

// discard drops a file without a name, also when its client is gone. What fails here is dropped with
// the session.
func (v *view) discard(ctx context.Context, ino fabric.Ino) {
	v.Discard(context.WithoutCancel(ctx), ino)
}

// bind makes one attempt to give a file its key. It creates the directories that are missing by now.
func (v *view) bind(ctx context.Context, file *fabric.Attr, to *target) (a fabric.Attr, err error) {
	old, cond, err := v.evaluate(ctx, to)
	if err != nil {
		return a, err
	}
	if err := overwrite.Check(&v.who, &old); err != nil {
		return a, failed(ctx, err)
	}
	dirs, name := to.parent()
	dir, err := v.makeDirs(ctx, dirs)
	if err != nil {
		return a, err
	}
	if old.Type == fabric.TypeFile {
		if err := v.inherit(ctx, file, &old); err != nil {
			return a, err
		}
	}
	if err := v.narrow(ctx, file, to.sources, old.Type != fabric.TypeFile); err != nil {
		return a, err
	}
	a, _, err = v.Replace(ctx, file.Ino, dir, name, cond)
	return a, overtakenIf(ctx, err, fabric.Precondition)
}

// evaluate checks a target's conditions. It returns what the key has now, if anything, and the condition
// under which the result still holds when the key is changed.
func (v *view) evaluate(ctx context.Context, to *target) (old fabric.Attr, cond fabric.Cond, err error) {
	attrs, err := v.Walk(ctx, v.Root(), to.segments)
	exists := err == nil
	if exists {
		old = attrs[len(attrs)-1]
	} else if !errors.Is(err, fabric.NotExist) && !errors.Is(err, fabric.NotDir) {
		return old, cond, failed(ctx, err)
	}
	now := fabric.Cond{Absent: !exists, Ino: old.Ino, Iver: old.Iver}
	if to.only != (fabric.Cond{}) && to.only != now {
		return old, cond, errSourceChanged
	}
	if to.ifMatch == nil && to.ifNoneMatch == nil {
		return old, to.only, nil
	}
	var c content
	if exists {
		if c, err = v.describe(ctx, &old); err != nil {
			return old, cond, err
		}
	}
	if tag := to.ifNoneMatch; tag != nil && *tag != "*" && to.ifMatch == nil { // the gateway knows only "*"
		for one := range strings.SplitSeq(*tag, ",") {
			one = strings.TrimPrefix(strings.TrimSpace(one), "W/")
			if exists && backend.AreEtagsSame(*c.current(&one), c.ETag) {
				return old, now, s3err.GetPreconditionFailedErr(s3err.ConditionIfNoneMatch)
			}
		}
		return old, now, nil
	}
	return old, now, backend.EvaluateObjectPutPreconditions(c.ETag, c.current(to.ifMatch), to.ifNoneMatch, exists)
}

// inherit gives a new file the permissions and group of the one that it replaces, so that an overwrite opens it
// to nobody new. The owner is kept too if root writes. If the group cannot be kept, the new one gets no more than
// others have.
func (v *view) inherit(ctx context.Context, file, old *fabric.Attr) error {
	mode := old.Mode & fabric.ModePerm
	owner := fabric.SetAttr{Set: fabric.SetUID | fabric.SetGID, UID: file.UID, GID: old.GID}
	if v.who.UID == 0 {
		owner.UID = old.UID
	}
	if owner.UID != file.UID || owner.GID != file.GID {
		c, err := v.asRoot().SetAttr(ctx, file.Ino, owner)
		switch {
		case err == nil:
			*file = c.After
		case errors.Is(err, fabric.Denied): // the spoke's grant forbids it
			mode &^= 0o070 &^ (mode << 3)
		default:
			return failed(ctx, err)
		}
	}
	if mode == file.Mode {
		return nil
	}
	c, err := v.SetAttr(ctx, file.Ino, fabric.SetAttr{Set: fabric.SetMode, Mode: mode})
	if err == nil {
		*file = c.After
	}
	return failed(ctx, err)
}

// putDir makes the directory that a key "d/" is. One above the prefix of the caller's key is only created, as it would
// be for an object below it.
func (v *view) putDir(ctx context.Context, to *target, m meta) error {
	if len(to.segments) < strings.Count(v.key.Prefix, "/") {
		_, err := retryOvertaken(ctx, func() (fabric.Ino, error) { return v.makeDirs(ctx, to.segments) })
		return err
	}
	if _, _, err := v.evaluate(ctx, to); err != nil && !errors.Is(err, errOvertaken) {
		return err
	}
	_, err := retryOvertaken(ctx, func() (fabric.Ino, error) {
		dir, err := v.makeDirs(ctx, to.segments)
		if err != nil {
			return 0, err
		}
		if err := v.SetXattr(ctx, dir, dirXattr, []byte(markKey), fabric.XattrAny); err != nil {
			return 0, failed(ctx, err)
		}
		if err := v.setObjectACL(ctx, dir, to.acl); err != nil {
			return 0, err
		}
		return dir, v.save(ctx, dir, metaXattr, m)
	})
	return err
}

// mayCreate refuses a key that the caller could not write, judged by the deepest of its directories that exists.
func (v *view) mayCreate(ctx context.Context, p path) error {
	_, err := retryOvertaken(ctx, func() (fabric.Perm, error) {
		dirs, _ := p.parent()
		dir := v.Root()
		if len(dirs) > 0 {
			attrs, err := v.Walk(ctx, dir, dirs)
			if err != nil && !errors.Is(err, fabric.NotExist) && !errors.Is(err, fabric.NotDir) {
				return 0, failed(ctx, err)
			}
			for _, a := range attrs {
				if a.Type == fabric.TypeDir {
					dir = a.Ino
				}
			}
		}
		const want = fabric.PermWrite | fabric.PermExec
		got, err := v.Access(ctx, dir, want)
		if err == nil && got != want {
			return 0, s3err.GetAPIError(s3err.ErrAccessDenied)
		}
		return got, failed(ctx, err)
	})
	return err
}
