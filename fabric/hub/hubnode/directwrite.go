package hubnode

import (
	"context"
	"errors"
	"fmt"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/crypt"
	"github.com/spokefs/spokefs/storage/pack"
	"github.com/spokefs/spokefs/storage/transfer/direct"
)

// This file lets spokes write packs to the bucket themselves. See docs/internals/link.md.

// Registry implements wire.Deps.
func (g rpcHandler) Registry(p identity.Peer, ns string, session fabric.SessionID) (direct.Registry, error) {
	if err := g.h.system.MayWriteDirectly(p.Spoke, ns); err != nil {
		return nil, err
	}
	n, err := g.h.namespaces.Get(ns)
	if err != nil {
		return nil, err
	}
	signer, err := g.h.bucket.writeSigner()
	if err != nil {
		return nil, &fabric.Error{Op: "direct writes", Code: fabric.Unsupported, Err: err}
	}
	return packRegistry{ns: n, bucket: g.h.bucket.Plain, signer: signer, spoke: p.Spoke, session: session}, nil
}

// packRegistry implements direct.Registry. It keeps nothing between calls: a key names its spoke, and the state has the rest.
type packRegistry struct {
	ns      *serving.Namespace
	bucket  storage.Bucket // decrypted
	signer  direct.Signer
	spoke   string
	session fabric.SessionID
}

func (r packRegistry) Begin(ctx context.Context) (direct.Pack, error) {
	if !r.ns.Engine.TakesUploads() {
		return direct.Pack{}, fabric.NoSpace
	}
	key, err := r.ns.Packs.Register(ctx, r.spoke)
	p := direct.Pack{Key: key, Checksum: r.signer.PutChecksum()}
	if encrypted, ok := r.bucket.(*crypt.Bucket); ok && err == nil {
		p.Secret, p.SecretID, err = encrypted.KeyOfNew(ctx, key)
	}
	return p, directError("register a pack", err)
}

func (r packRegistry) Sign(ctx context.Context, o direct.Object) (direct.Upload, error) {
	const op = "sign a pack"
	if sum := o.Algorithm.New(); sum == nil || sum.Size() != len(o.Sum) {
		return direct.Upload{}, &fabric.Error{Op: op, Code: fabric.Invalid, Err: errors.New("its checksum is malformed")}
	}
	if err := r.checkOpen(op, o.Key, o.Size); err != nil {
		return direct.Upload{}, err
	}
	u, err := r.signer.SignPut(ctx, o, direct.Lifetime)
	return u, directError(op, err)
}

func (r packRegistry) End(ctx context.Context, key string, size int64) error {
	const op = "finish a pack"
	if err := r.checkOpen(op, key, size); err != nil {
		return err
	}
	return directError(op, r.ns.Packs.Commit(ctx, pack.Owner(r.session), key, size))
}

// checkOpen refuses all but an unfinished pack of this spoke and namespace.
func (r packRegistry) checkOpen(op, key string, size int64) error {
	v, done := r.ns.State.View()
	defer done()
	switch p, found := namespace.FindPack(v, key); {
	case size <= 0 || size > direct.MaxPack:
		return &fabric.Error{Op: op, Code: fabric.Invalid, Err: fmt.Errorf("it must have 1 to %d bytes", direct.MaxPack)}
	case !found || p.State != namespace.PackOpen || storage.SpokeOfPack(key) != r.spoke:
		return &fabric.Error{Op: op, Code: fabric.Precondition, Err: errors.New("it is no unfinished pack of this spoke")}
	}
	return nil
}
