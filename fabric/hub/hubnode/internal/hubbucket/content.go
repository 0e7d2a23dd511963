package hubbucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/pack"
)

// PackPrefix returns the key prefix of a namespace's packs.
func PackPrefix(info namespace.Info) string { return fmt.Sprintf("%s-%016x", info.Name, info.ID) }

// IsMigrated reports whether an import's files no longer depend on its source, and never will.
func IsMigrated(i *namespace.Import) bool {
	return i.Migrate && i.Stage == namespace.ImportDone && i.Unreadable == 0 && i.Every == 0
}

// IsIntact reads a pack from a decrypted bucket, and reports whether all its blobs match their digests. An error says nothing
// about the pack.
func IsIntact(ctx context.Context, b storage.Bucket, info namespace.Info, p namespace.Pack) (bool, error) {
	object := make([]byte, p.Size)
	if err := b.Get(ctx, p.Key, 0, object); replica.IsDamage(err) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	hasher := chunk.New(info.DigestKey)
	entries, err := pack.Read(object)
	return err == nil && !slices.ContainsFunc(entries, func(e pack.Entry) bool {
		_, err := hasher.Verify(storage.Blob{Ref: e.Ref, Kind: e.Kind, Form: e.Form, Data: object[e.Off : e.Off+e.Len]}, nil)
		return err != nil
	}), nil
}

// IntactBlobs reads some blobs of one pack from a decrypted bucket, and returns those that match their digests, in the
// pack's order.
func IntactBlobs(
	ctx context.Context, b storage.Bucket, info namespace.Info, at map[storage.Ref]namespace.Location,
) (intact []storage.Blob, _ error) {
	hasher := chunk.New(info.DigestKey)
	for _, ref := range slices.SortedFunc(maps.Keys(at), func(x, y storage.Ref) int { return cmp.Compare(at[x].Off, at[y].Off) }) {
		l := at[ref]
		blob := storage.Blob{Ref: ref, Kind: l.Kind, Form: l.Form, Data: make([]byte, l.Len)}
		if err := b.Get(ctx, l.Key, int64(l.Off), blob.Data); errors.Is(err, storage.ErrNotExist) {
			break
		} else if err != nil && !replica.IsDamage(err) {
			return nil, err
		}
		if _, err := hasher.Verify(blob, nil); err == nil {
			intact = append(intact, blob)
		}
	}
	return intact, nil
}

// InUse reports whether files may need a pack.
func InUse(p namespace.Pack) bool {
	return p.State >= namespace.PackWhole && p.State <= namespace.PackBad
}
