package node

import (
	"context"
	"errors"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/system"
)

// bucketsIn lets S3 clients create buckets in a namespace. Each is a directory of the root with a portal of its own. It
// implements s3.Buckets.
type bucketsIn struct {
	p         *Process
	namespace string
}

// root returns root's view of the namespace, through the portal of the same name.
func (b bucketsIn) root() (fabric.FS, error) {
	x, err := b.p.spoke.Site.Portal(b.namespace)
	if errors.Is(err, fabric.NotExist) { // which a client would get as NoSuchKey
		b.p.log.Warn("spoke.s3.buckets_in needs a portal of the same name; make it with 'spokefs portal create'", "namespace", b.namespace)
		return nil, fabric.Denied
	}
	if err != nil {
		return nil, err
	}
	if x.Policy().Tenant != b.Tenant() {
		return nil, fabric.Denied // a tenant has taken the name
	}
	return x.As(fabric.Root()), nil
}

// Tenant implements s3.Buckets.
func (b bucketsIn) Tenant() string { return b.p.hub.NamespaceTenant(b.namespace) }

// Namespace implements s3.Buckets.
func (b bucketsIn) Namespace() string { return b.namespace }

// CreateBucket implements s3.Buckets.
func (b bucketsIn) CreateBucket(ctx context.Context, name string, who fabric.Cred) error {
	if b.p.hub.PortalNamespace(name) != "" { // also one whose directory is missing
		return fabric.Exist
	}
	fs, err := b.root()
	if err != nil {
		return err
	}
	a, _, err := fs.Make(ctx, fs.Root(), name, fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o755})
	if err != nil {
		return err
	}
	if _, err := fs.SetAttr(ctx, a.Ino, fabric.SetAttr{Set: fabric.SetUID | fabric.SetGID, UID: who.UID, GID: who.GID}); err != nil {
		return err
	}
	return b.p.SetPortal(ctx, system.Portal{Name: name, Namespace: b.namespace, Path: "/" + name})
}

// DeleteBucket implements s3.Buckets.
func (b bucketsIn) DeleteBucket(ctx context.Context, name string) error {
	fs, err := b.root()
	if err != nil {
		return err
	}
	if err := b.empty(ctx, fs, name); err != nil {
		return err
	}
	if _, err := fs.Remove(ctx, fs.Root(), name, fabric.RemoveDir, fabric.Cond{}); err != nil {
		return err
	}
	return b.p.RemovePortal(ctx, name)
}

// empty removes the directories for multipart uploads, which a bucket without objects may still have.
func (b bucketsIn) empty(ctx context.Context, fs fabric.FS, name string) error {
	dir, err := fs.Lookup(ctx, fs.Root(), name)
	if err != nil {
		return err
	}
	hidden, err := fs.Lookup(ctx, dir.Ino, ".spokefs")
	if errors.Is(err, fabric.NotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	uploads, err := fs.Lookup(ctx, hidden.Ino, "uploads")
	if err == nil {
		if err := clearUploads(ctx, fs, uploads.Ino); err != nil {
			return err
		}
		_, err = fs.Remove(ctx, hidden.Ino, "uploads", fabric.RemoveDir, fabric.Cond{})
	}
	if err != nil && !errors.Is(err, fabric.NotExist) {
		return err
	}
	_, err = fs.Remove(ctx, dir.Ino, ".spokefs", fabric.RemoveDir, fabric.Cond{})
	return err
}

// clearUploads removes unfinished multipart uploads.
func clearUploads(ctx context.Context, fs fabric.FS, uploads fabric.Ino) error {
	for u, err := range fs.ReadDir(ctx, uploads, fabric.Pos{}) {
		if err != nil {
			return err
		}
		for part, err := range fs.ReadDir(ctx, u.Attr.Ino, fabric.Pos{}) {
			if err != nil {
				return err
			}
			if _, err := fs.Remove(ctx, u.Attr.Ino, part.Name, fabric.RemoveFile, fabric.Cond{}); err != nil {
				return err
			}
		}
		if _, err := fs.Remove(ctx, uploads, u.Name, fabric.RemoveDir, fabric.Cond{}); err != nil {
			return err
		}
	}
	return nil
}
