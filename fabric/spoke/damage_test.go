package spoke_test

import (
	"errors"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric/spoke"
)

// The hub passes the damaged chunk on unverified. It learns of the damage from the reader, and gets the chunk from the writer.
func TestAReaderHasDamageInTheBucketHealed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, ctx, shape := local.NewHub(t), t.Context(), local.ParseShape(t, "20ms,1gbit")
		m, data := newMirrored(t, h.Shaped("writer", spoke.Config{}, shape, 64<<20)), make([]byte, 4<<20)
		rand.NewChaCha8([32]byte{}).Read(data)
		m.write(data, 0)
		if err := m.file.Sync(ctx); err != nil {
			t.Fatal(err)
		}
		for o := range h.Bucket.List(ctx, "", "") {
			body := make([]byte, o.Size)
			err := h.Bucket.Get(ctx, o.Key, 0, body)
			body[len(body)*3/4] ^= 1
			if err := errors.Join(err, h.Bucket.Delete(ctx, o.Key), h.Bucket.Put(ctx, o.Key, body)); err != nil {
				t.Fatal(err)
			}
		}
		before := bucketBytes(t, h)
		m.check(h.Shaped("reader", spoke.Config{}, shape, 64<<20))
		if bucketBytes(t, h) <= before {
			t.Error("no good copy was stored")
		}
	})
}
