package storage_test

import (
	"testing"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/mem"
)

func TestWrappersDoNotInheritThePromiseToReleaseBodies(t *testing.T) {
	b := &mem.Bucket{}
	if !storage.ReleasesBodies(b) {
		t.Error("a Releaser is not recognized")
	}
	type embedding struct {
		*mem.Bucket
		_ []byte // makes the type uncomparable
	}
	for _, wrapper := range []storage.Bucket{struct{ storage.Bucket }{b}, embedding{Bucket: b}, &embedding{Bucket: b}} {
		if storage.ReleasesBodies(wrapper) {
			t.Errorf("%T has made no promise", wrapper)
		}
	}
}
