package s3

import (
	"context"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/s3/internal/policy"
)

// A bucket's directory can lie in another bucket, as each one that a client creates does. What keeps a request out of the inner
// bucket keeps it out through the outer one too. What lets it in counts only under the bucket's own name.

// Walk is fabric.FS.Walk, and returns Denied where the path leads into a bucket that would refuse the request.
func (v *view) Walk(ctx context.Context, dir fabric.Ino, names []string) ([]fabric.Attr, error) {
	attrs, err := v.FS.Walk(ctx, dir, names)
	for i, a := range attrs {
		if a.Type != fabric.TypeDir || i == len(names)-1 {
			break
		}
		if refusal := v.checkInner(ctx, a.Ino, strings.Join(names[i+1:], "/")); refusal != nil {
			return attrs[:i+1], refusal
		}
	}
	return attrs, err
}

// checkInner returns Denied if a directory is the root of another bucket, whose settings refuse the request for a key or prefix
// below it. In a snapshot, the settings of then and of now both count.
func (v *view) checkInner(ctx context.Context, dir fabric.Ino, key string) error {
	if v.store == nil || dir.Snapshot() == fabric.SnapshotNames { // the gateway's own view is not a request's
		return nil
	}
	if dir.Snapshot() != 0 && v.Root().Snapshot() == 0 {
		if err := v.checkInner(ctx, dir.Live(), key); err != nil && fabric.CodeOf(err) != fabric.Stale {
			return err
		}
	}
	names, err := v.ListXattr(ctx, dir)
	for _, name := range names {
		setting, ok := strings.CutPrefix(name, settingPrefix)
		kind, bucket, _ := strings.Cut(setting, ".")
		isOwn := bucket == v.bucket && dir.Live() == v.Root().Live()
		if !ok || isOwn || kind != string(settingOwnership) && kind != string(settingPolicy) {
			continue
		}
		inner := &view{FS: subtree{v.FS, dir}, bucket: bucket}
		switch refuses, err := v.isRefusedBy(ctx, inner, settingKind(kind), key); {
		case isUnavailable(err):
			return fabric.Unavailable
		case refuses || err != nil:
			return fabric.Denied
		}
	}
	return err
}

// isRefusedBy reports whether one setting of another bucket refuses the request.
func (v *view) isRefusedBy(ctx context.Context, inner *view, kind settingKind, key string) (bool, error) {
	if kind == settingPolicy {
		p, err := v.store.policyOf(ctx, inner)
		n := v.need
		_, past, _ := liveKey(n.key)
		n.key, n.past = key, n.past || past
		return decide(ctx, p.Policy, n) == policy.Deny, err
	}
	acl, err := inner.bucketACL(ctx)
	if err != nil || acl == aclDisabled {
		return false, err
	}
	root, err := inner.Stat(ctx, inner.Root())
	return v.anonymous() || !v.caller.Owns(&root), failed(ctx, err)
}

// subtree is a file system with another root.
type subtree struct {
	fabric.FS
	root fabric.Ino
}

// Root implements fabric.FS.
func (s subtree) Root() fabric.Ino { return s.root }
