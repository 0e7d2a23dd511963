package pack

import (
	"context"
	"errors"
	"fmt"

	"github.com/spokefs/spokefs/storage"
)

// OwnerKey is the object that says which hub cluster owns a prefix.
const OwnerKey = "OWNER"

// Own claims a prefix of a bucket for a hub cluster, or checks an existing claim. It must succeed before anything else
// is written there. It returns ErrDenied, naming the owner, if another cluster has the prefix, and ErrCorrupt if the
// OWNER object is malformed.
func Own(ctx context.Context, b storage.Bucket, prefix, cluster string) error {
	key := OwnerKey
	if prefix != "" {
		key = prefix + "/" + OwnerKey
	}
	err := b.Put(ctx, key, []byte(ownerHead+cluster+"\n"))
	if err == nil {
		return nil
	}
	if !errors.Is(err, storage.ErrExist) {
		return fmt.Errorf("claim %s: %w", key, err)
	}
	owner, err := readOwner(ctx, b, key)
	if err != nil {
		return err
	}
	return fmt.Errorf("%s: the bucket belongs to cluster %q: %w", key, owner, storage.ErrDenied)
}

// OwnerOf returns the cluster that has claimed a bucket, or ErrNotExist. It writes nothing.
func OwnerOf(ctx context.Context, b storage.Bucket) (string, error) {
	return readOwner(ctx, b, OwnerKey)
}

func readOwner(ctx context.Context, b storage.Bucket, key string) (string, error) {
	size, err := b.Size(ctx, key)
	if err != nil {
		return "", fmt.Errorf("read %s: %w", key, err)
	}
	if size > maxOwner || size <= int64(len(ownerHead)) {
		return "", fmt.Errorf("%s has %d bytes: %w", key, size, storage.ErrCorrupt)
	}
	body := make([]byte, size)
	if err := b.Get(ctx, key, 0, body); err != nil {
		return "", fmt.Errorf("read %s: %w", key, err)
	}
	if string(body[:len(ownerHead)]) != ownerHead || body[size-1] != '\n' {
		return "", fmt.Errorf("%s is torn: %w", key, storage.ErrCorrupt)
	}
	return string(body[len(ownerHead) : size-1]), nil
}

const (
	ownerHead = "spokefs owner 1 "
	maxOwner  = 256 // bytes
)
