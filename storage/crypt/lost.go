package crypt

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/spokefs/spokefs/storage"
)

// A Bucket keeps its keys in memory, so it works on after the store has lost them. The next process could read nothing.

// intactCopy is an object from which a key was unwrapped. Comparing with it spares a call to the KMS.
type intactCopy struct {
	object  storage.Object
	wrapped []byte
}

// LostKeys returns the keys that this Bucket has in memory, and of which the store has no intact copy. Unless read is
// set, it trusts an object that is listed with the right size.
func (b *Bucket) LostKeys(ctx context.Context, read bool) (names []string, _ error) {
	lost, err := b.lost(ctx, read)
	for _, name := range lost {
		names = append(names, prefix+name.String())
	}
	return names, err
}

// RestoreKeys writes the lost keys back from memory.
func (b *Bucket) RestoreKeys(ctx context.Context) error {
	lost, err := b.lost(ctx, true)
	if err != nil {
		return err
	}
	for _, ofTenant := range []bool{true, false} { // tenants' keys wrap the others
		for _, name := range lost {
			if isTenantScope(name.scope) != ofTenant {
				continue
			}
			secret, err := b.dataKey(ctx, name)
			if err == nil {
				err = b.store(ctx, name, secret)
			}
			if err != nil {
				return fmt.Errorf("write %s%s back: %w", prefix, name, err)
			}
		}
	}
	return nil
}

func (b *Bucket) lost(ctx context.Context, read bool) (lost []keyName, _ error) {
	b.mu.Lock()
	known := maps.Clone(b.intact)
	b.mu.Unlock()
	trusted := map[storage.Object]bool{}
	if !read {
		keys, err := Keys(ctx, b.next)
		if err != nil {
			return nil, err
		}
		for _, k := range keys {
			trusted[k.object] = true
		}
	}
	for name, last := range known {
		if trusted[last.object] {
			continue
		}
		stored, err := b.isStored(ctx, name, last)
		if err != nil {
			return nil, fmt.Errorf("data key %s%s: %w", prefix, name, err)
		}
		if !stored {
			lost = append(lost, name)
		}
	}
	slices.SortFunc(lost, func(a, b keyName) int { return cmp.Compare(a.String(), b.String()) })
	return lost, nil
}

// isStored reports whether the store has an intact copy of a key. Another process may have replaced the last one.
func (b *Bucket) isStored(ctx context.Context, name keyName, last intactCopy) (bool, error) {
	copies, failure := list(ctx, b.next, name.String()+"/")
	for _, k := range copies {
		var err error
		if k.object.Key == last.object.Key {
			var wrapped []byte
			if wrapped, err = b.readWrapped(ctx, k); err == nil && !bytes.Equal(wrapped, last.wrapped) {
				err = storage.ErrCorrupt
			}
		} else {
			_, err = b.unwrap(ctx, k)
		}
		if err == nil {
			return true, nil
		}
		if !errors.Is(err, storage.ErrCorrupt) {
			failure = err
		}
	}
	return false, failure
}
