package node

import (
	"context"
	"errors"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/protocols/s3"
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
	dir, err := fs.Lookup(ctx, fs.Root(), name)
	if err != nil {
		return err
	}
	if err := s3.RemoveUploads(ctx, fs, dir.Ino); err != nil {
		return err
	}
	if _, err := fs.Remove(ctx, fs.Root(), name, fabric.RemoveDir, fabric.Cond{}); err != nil {
		return err
	}
	return b.p.RemovePortal(ctx, name)
}
