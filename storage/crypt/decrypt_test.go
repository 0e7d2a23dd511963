package crypt

import (
	"bytes"
	"context"
	"errors"
	"testing"

	"github.com/spokefs/spokefs/internal/partial"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/mem"
)

// streamingBucket reports the progress of its GETs.
type streamingBucket struct{ mem.Bucket }

func (b *streamingBucket) Get(ctx context.Context, key string, off int64, p []byte) error {
	body := make([]byte, len(p))
	if err := b.Bucket.Get(ctx, key, off, body); err != nil {
		return err
	}
	return partial.ReadFull(ctx, bytes.NewReader(body), p)
}

func TestOnlyAuthenticBytesAreReportedEarly(t *testing.T) {
	const off, damagedAt = 1234, 5 * partial.Step / 2
	plain, store := text(4*partial.Step), &streamingBucket{}
	b := New(store, masters("1"))
	check(t, b.Put(t.Context(), "k", plain))
	get := func() (reported int, err error) {
		p := make([]byte, len(plain)-off)
		ctx := partial.Watch(t.Context(), p, func(filled int) {
			if reported = filled; !bytes.Equal(p[:filled], plain[off:][:filled]) {
				t.Errorf("the first %d bytes are wrong", filled)
			}
		})
		if err = b.Get(ctx, "k", off, p); err == nil && !bytes.Equal(p, plain[off:]) {
			t.Error("the bytes are wrong")
		}
		return reported, err
	}
	if reported, err := get(); err != nil || reported < 3*partial.Step {
		t.Errorf("an intact object: %d bytes were reported: %v", reported, err)
	}
	stored := whole(t, store, "k")
	stored[damagedAt]++
	replace(t, store, "k", stored)
	if reported, err := get(); !errors.Is(err, storage.ErrCorrupt) || reported < partial.Step || reported > damagedAt {
		t.Errorf("a damaged object: %d bytes were reported: %v", reported, err)
	}
}
