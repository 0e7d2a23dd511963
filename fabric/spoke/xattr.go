package spoke

import (
	"context"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
)

// Xattr implements fabric.FS.
func (v *view) Xattr(ctx context.Context, ino fabric.Ino, name string, p []byte) (int, error) {
	if err := v.checkPermitted(); err != nil && name != fabric.PublishedXattr { // what was written before still goes to the hub
		return 0, err
	}
	if name == fabric.StaleXattr {
		if age, ok := v.p.Stale(); ok {
			return copyValue(p, strconv.AppendInt(nil, int64(age.Seconds()), 10))
		}
		return 0, fabric.NoXattr
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	if name == fabric.PublishedXattr {
		if err := v.awaitPublished(ctx); err != nil {
			return 0, err
		}
		return copyValue(p, []byte("1"))
	}
	x, err := v.loadXattrsFor(ctx, ino, name)
	if err != nil {
		return 0, err
	}
	i := sort.Search(len(x), func(i int) bool { return x[i].Name >= name })
	if i == len(x) || x[i].Name != name {
		return 0, fabric.NoXattr
	}
	return copyValue(p, x[i].Value)
}

func copyValue(p, value []byte) (int, error) {
	if p != nil && len(p) < len(value) {
		return 0, fabric.Invalid
	}
	copy(p, value)
	return len(value), nil
}

// loadXattrs returns an inode's xattrs, without the one that describes the content if there are unpublished writes.
func (v *view) loadXattrs(ctx context.Context, ino fabric.Ino) ([]namespace.Xattr, error) {
	if v.p.snapshot == nil && speculates(v.p.mode) {
		_, _ = v.s.parts.Hub.Resolver().AcquireAll(ctx, v.s.parts.Meta.WantsForXattrs(ino)) // an error comes again below
	}
	// Checked first too, because a publish may end right after the old xattrs have been loaded.
	wasDirty := v.s.parts.Meta.FileState(ino).Dirty != nil
	st, err := v.resolver().LoadInode(ctx, ino, false)
	if err != nil {
		return nil, err
	}
	if wasDirty || v.s.parts.Meta.FileState(ino).Dirty != nil {
		return names.WithoutContentXattr(st.Xattrs), nil
	}
	return st.Xattrs, nil
}

// bucketSettings begins the names of the xattrs in which a portal's root has the settings of its S3 bucket.
const bucketSettings = "trusted.spokefs.s3."

// loadXattrsFor is loadXattrs for a caller who wants one name. A snapshot's portal takes its bucket's settings from the
// live directory, because a policy in a snapshot could never be withdrawn.
func (v *view) loadXattrsFor(ctx context.Context, ino fabric.Ino, name string) ([]namespace.Xattr, error) {
	t := v.p.snapshot
	if t != nil && name == objectACL {
		return v.loadACL(ctx, ino)
	}
	if t == nil || ino != t.Root || !strings.HasPrefix(name, bucketSettings) {
		return v.loadXattrs(ctx, ino)
	}
	return v.loadLiveXattrs(ctx, ino)
}

// objectACL is the xattr that opens a file to the clients of an S3 bucket that is private otherwise.
const objectACL = bucketSettings + "acl"

// loadACL returns the xattrs of an inode in a snapshot's portal, or none unless the live inode still has the same objectACL.
func (v *view) loadACL(ctx context.Context, ino fabric.Ino) ([]namespace.Xattr, error) {
	then, err := v.loadXattrs(ctx, ino)
	at := slices.IndexFunc(then, func(x namespace.Xattr) bool { return x.Name == objectACL })
	if at < 0 {
		return nil, err
	}
	live, err := v.resolver().Resolver.LoadInode(ctx, ino.Live(), false)
	same := func(x namespace.Xattr) bool { return x.Name == objectACL && slices.Equal(x.Value, then[at].Value) }
	if fabric.CodeOf(err) == fabric.Stale || slices.ContainsFunc(live.Xattrs, same) {
		return then, nil
	}
	return nil, err
}

// loadLiveXattrs returns the xattrs that a snapshot's inode has in the live tree, if it still exists.
func (v *view) loadLiveXattrs(ctx context.Context, ino fabric.Ino) ([]namespace.Xattr, error) {
	live, err := v.resolver().Resolver.LoadInode(ctx, ino.Live(), false)
	if fabric.CodeOf(err) == fabric.Stale {
		return nil, nil
	}
	return live.Xattrs, err
}

// ListXattr implements fabric.FS.
func (v *view) ListXattr(ctx context.Context, ino fabric.Ino) ([]string, error) {
	if err := v.checkPermitted(); err != nil {
		return nil, err
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	all, err := v.loadXattrs(ctx, ino)
	if err != nil {
		return nil, err
	}
	var out []string
	for _, x := range all {
		out = append(out, x.Name)
	}
	if t := v.p.snapshot; t == nil || ino != t.Root {
		return out, nil
	}
	live, err := v.loadLiveXattrs(ctx, ino)
	out = slices.DeleteFunc(out, func(name string) bool { return strings.HasPrefix(name, bucketSettings) })
	for _, x := range live {
		if strings.HasPrefix(x.Name, bucketSettings) {
			out = append(out, x.Name)
		}
	}
	slices.Sort(out)
	return out, err
}

// SetXattr implements fabric.FS.
func (v *view) SetXattr(ctx context.Context, ino fabric.Ino, name string, value []byte, m fabric.XattrMode) error {
	if err := v.checkWritable(ino); err != nil {
		return err
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	if err := v.s.parts.Meta.CheckJob(ctx, v.job(ctx)); err != nil {
		return err
	}
	if name == fabric.ContentXattr { // it describes the current content, so publish that first
		if err := v.s.parts.Files.Sync(ctx, ino); err != nil {
			return err
		}
		if d := caller.DescriptionOf(ctx); d != nil {
			d.Value = slices.Clone(value)
			return nil
		}
	}
	_, err := v.s.parts.Commands.Run(ctx,
		&namespace.SetXattr{Ino: ino, Name: strings.Clone(name), Value: slices.Clone(value), Mode: m, Who: v.who}, v.who.From)
	return err
}

// RemoveXattr implements fabric.FS.
func (v *view) RemoveXattr(ctx context.Context, ino fabric.Ino, name string) error {
	if err := v.checkWritable(ino); err != nil {
		return err
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	if err := v.s.parts.Meta.CheckJob(ctx, v.job(ctx)); err != nil {
		return err
	}
	_, err := v.s.parts.Commands.Run(ctx, &namespace.RemoveXattr{Ino: ino, Name: strings.Clone(name), Who: v.who}, v.who.From)
	return err
}
