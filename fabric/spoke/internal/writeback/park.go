package writeback

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/internal/parkname"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
	"github.com/spokefs/spokefs/fabric/spoke/internal/upload"
	"github.com/spokefs/spokefs/storage"
)

// Park saves a file's dirty content under a new name in the park directory, because it cannot be published in its place,
// and then drops the dirty state. Writers wait meanwhile, or their changes would be dropped without being saved. The
// caller must not hold f.Writing. See "Parking" in docs/internals/coherence.md.
func (w *Writer) Park(ctx context.Context, f *dirty.File) (err error) {
	end := w.Uploads.UsePins()
	defer func() { end(err != nil) }()
	parking := w.Meta.BeginParking(f)
	defer parking.End()
	parking.Decide()
	f.WaitForWrites()
	dir, dirName, err := w.parkDir(ctx)
	if err != nil {
		return err
	}
	v := f.Content()
	content, whole, err := w.uploadWhatIsLeft(ctx, f, &v)
	if err != nil {
		return err
	}
	was := parking.Identify()
	remains := f.Remains()
	name := parkname.Entry(fmt.Sprintf("%x-%x-%d", uint64(f.Ino), remains.Iver, w.Wall().UnixNano()), was.Path)
	res, err := w.Commands.Run(ctx, &namespace.Make{
		Dir: dir, Name: name, Spec: fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o600}, Who: fabric.Root(), WantW: true,
		Xattrs: parkedXattrs(was.Path, whole, v.Over),
	}, 0)
	if err != nil {
		return err
	}
	ss, err := w.publishCopy(ctx, &v,
		namespace.Publish{Ino: res.Attr.Ino, Base: res.Attr.Iver, Content: content, Mtime: remains.Mtime, DropW: true})
	if err != nil {
		return fmt.Errorf("spoke: park %#x: %w", uint64(f.Ino), err)
	}
	w.restoreAccess(ss, res.Attr.Ino, was.Access)
	parking.Parked(ss.Session, res.Attr.Ino)
	w.FailKeptOpens(f.Ino) // before the journal forgets the writes
	w.DiscardFile(f)
	w.Log.Warn("parked unpublished writes: the file has changed at the hub, its lock was lost, or the journal is damaged",
		"path", was.Path, "ino", f.Ino, "as", dirName+"/"+name, "whole", whole)
	return nil
}

// publishCopy publishes the uploaded version v as a parked file, and returns the session in which it did so. It
// uploads v again if the root has lost its pin.
func (w *Writer) publishCopy(ctx context.Context, v *content.Version, op namespace.Publish) (*remote.Session, error) {
	retry := w.Uploads.NewPinRetry()
	for {
		ss, err := w.Hub.AwaitSession(ctx)
		if err != nil {
			return nil, err
		}
		res, err := w.Hub.SendOnPublishSlot(ss, op.Ino, &op)
		if err != nil {
			return ss, err
		}
		tryAgain := retry.NoteOutcome(op.Content.Root, res.Code)
		if !tryAgain {
			return ss, env.CodeError(res.Code)
		}
		op.Content, err = w.Uploads.Upload(ctx, v, upload.Options{})
		if err != nil {
			return nil, err
		}
	}
}

// restoreAccess gives a parked file the owner and permissions of its original, so that it can be moved back. It stays
// root's if those are unknown, or if the node's grant does not allow the change.
func (w *Writer) restoreAccess(ss *remote.Session, ino fabric.Ino, a dirty.Access) {
	if a == (dirty.Access{}) {
		return
	}
	set := fabric.SetAttr{Set: fabric.SetUID | fabric.SetGID | fabric.SetMode, UID: a.UID, GID: a.GID, Mode: a.Mode & 0o777}
	_, _ = w.Hub.SendOnPublishSlot(ss, ino, &namespace.SetAttr{Ino: ino, Set: set, Who: fabric.Root()})
}

// uploadWhatIsLeft uploads the version v of a dirty file. If the content under its writes is gone, as after a restore or a
// change of an imported object, that content becomes holes in v. So do writes that the journal has damaged. whole reports that
// the file needed no such hole.
func (w *Writer) uploadWhatIsLeft(ctx context.Context, f *dirty.File, v *content.Version) (c namespace.Content, whole bool, err error) {
	whole = !f.Remains().BaseUnknown
	c, err = w.Uploads.Upload(ctx, v, upload.Options{})
	if w.isDamaged(v, err) {
		whole = false
		v.Over = w.Content.Undamaged(v.Over)
		v.Base = namespace.Content{}
		c, err = w.Uploads.Upload(ctx, v, upload.Options{})
	}
	baseIsGone := errors.Is(err, storage.ErrChanged) || errors.Is(err, storage.ErrNotExist)
	if baseIsGone {
		whole = covers(v.Over, min(v.Size, v.Base.Size))
		v.Base = namespace.Content{}
		c, err = w.Uploads.Upload(ctx, v, upload.Options{})
	}
	return c, whole, err
}

// isDamaged reports whether the upload of a version has failed because the journal has lost some of its writes.
func (w *Writer) isDamaged(v *content.Version, err error) bool {
	return errors.Is(err, storage.ErrCorrupt) && len(w.Content.Undamaged(v.Over)) < len(v.Over)
}

// covers reports whether an overlay replaces all of a file's first size bytes.
func covers(over content.Overlay, size int64) bool {
	var end int64
	for i := 0; i < len(over) && over[i].Off == end; i++ {
		end = over[i].End()
	}
	return end >= size
}

// describeRanges lists the first ranges of bytes that an overlay has, as in "0-99,4096-8191".
func describeRanges(over content.Overlay) string {
	const most = 32
	var ranges []string
	for i := 0; i < len(over); i++ {
		if len(ranges) == most {
			return strings.Join(ranges, ",") + ",..."
		}
		first := over[i].Off
		for i+1 < len(over) && over[i+1].Off == over[i].End() {
			i++
		}
		ranges = append(ranges, fmt.Sprintf("%d-%d", first, over[i].End()-1))
	}
	return cmp.Or(strings.Join(ranges, ","), parkname.NoRanges)
}

// parkedXattrs returns the extended attributes of a parked file, sorted by name.
func parkedXattrs(was string, whole bool, writes content.Overlay) (all []namespace.Xattr) {
	if !whole {
		all = append(all, namespace.Xattr{Name: parkname.IncompleteXattr, Value: []byte(describeRanges(writes))})
	}
	if was != "" {
		all = append(all, namespace.Xattr{Name: parkname.PathXattr, Value: []byte(was)})
	}
	return all
}

// parkDir finds or creates the park directory.
func (w *Writer) parkDir(ctx context.Context) (_ fabric.Ino, name string, _ error) {
	for i := 0; ; i++ {
		name = parkname.Candidate(i)
		a, err := w.ensureInRoot(ctx, name)
		if err != nil || a.Type == fabric.TypeDir {
			return a.Ino, name, err
		}
	}
}

// ensureInRoot returns what has a name in the namespace's root, and makes it root's own directory if there is nothing.
func (w *Writer) ensureInRoot(ctx context.Context, name string) (fabric.Attr, error) {
	if a, err := w.Hub.Resolver().Lookup(ctx, fabric.RootIno, name, 0); err == nil {
		return a, nil
	}
	res, err := w.Commands.Run(ctx, &namespace.Make{
		Dir: fabric.RootIno, Name: name, Spec: fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o700}, Who: fabric.Root(),
	}, 0)
	if errors.Is(err, fabric.Exist) {
		return w.Hub.Resolver().Lookup(ctx, fabric.RootIno, name, 0)
	}
	return res.Attr, err
}
