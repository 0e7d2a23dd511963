package hubnode

import (
	"context"
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/stack"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/crypt"
	"github.com/spokefs/spokefs/storage/transfer/direct"
)

// This file signs the URLs with which spokes read the bucket themselves. See docs/internals/link.md.

// concurrentSigners is how many packs one call works on at once. An encrypted pack needs a read of its header.
const concurrentSigners = 16

// Locate answers a node that wants to read blobs from the bucket. It checks the grant again afterwards, because reading
// headers may take long.
func (g rpcHandler) Locate(ctx context.Context, p identity.Peer, ns string, refs []storage.Ref) ([]direct.Range, error) {
	if err := g.h.system.MayReadDirectly(p.Spoke, ns); err != nil {
		return nil, err
	}
	n, err := g.h.namespaces.Get(ns)
	if err != nil {
		return nil, err
	}
	v, done := n.State.View()
	ranges := direct.Group(placesOf(v, refs))
	done()
	if err := g.h.bucket.signAll(ctx, ranges); err != nil {
		return nil, &fabric.Error{Op: "sign URLs", Code: fabric.Unsupported, Err: err}
	}
	return slices.DeleteFunc(ranges, func(r direct.Range) bool { return r.URL == "" }), g.h.system.MayReadDirectly(p.Spoke, ns)
}

// placesOf locates the blobs that are in good packs. The others must go through the hub, which can recover them.
func placesOf(v kv.View, refs []storage.Ref) (places []direct.Place) {
	for i, l := range slices.Collect(namespace.LocateAll(v, refs)) {
		if l.Key != "" && !l.Gone && !refs[i].External() {
			blob := direct.Blob{Index: i, Kind: l.Kind, Form: l.Form, Len: l.Len}
			places = append(places, direct.Place{Blob: blob, Pack: l.Key, Off: int64(l.Off)})
		}
	}
	return places
}

// signAll signs ranges. It leaves out those of a pack whose header is missing or damaged.
func (b *hubBucket) signAll(ctx context.Context, ranges []direct.Range) error {
	byPack := map[string][]*direct.Range{}
	for i := range ranges {
		byPack[ranges[i].Pack] = append(byPack[ranges[i].Pack], &ranges[i])
	}
	signers, ctx := errgroup.WithContext(ctx)
	signers.SetLimit(concurrentSigners)
	for _, ofPack := range byPack {
		signers.Go(func() error {
			stack.GrowForBucket()
			for _, r := range ofPack {
				if err := b.sign(ctx, r); errors.Is(err, storage.ErrNotExist) || errors.Is(err, storage.ErrCorrupt) {
					return nil
				} else if err != nil {
					return err
				}
			}
			return nil
		})
	}
	return signers.Wait()
}

func (b *hubBucket) sign(ctx context.Context, r *direct.Range) (err error) {
	r.GetOff, r.GetLen = r.Off, r.Len()
	if encrypted, ok := b.Plain.(*crypt.Bucket); ok {
		if r.Key, r.GetOff, r.GetLen, err = encrypted.Share(ctx, r.Pack, r.Off, r.Len()); err != nil {
			return err
		}
	}
	r.URL, err = b.signGet(ctx, r.Pack, r.GetOff, r.GetLen)
	return err
}

func (b *hubBucket) signGet(ctx context.Context, key string, off, n int64) (direct.URL, error) {
	signer, err := b.signer()
	if err != nil {
		return "", err
	}
	url, err := signer.SignGet(ctx, key, off, n, direct.Lifetime)
	return direct.URL(url), err
}
