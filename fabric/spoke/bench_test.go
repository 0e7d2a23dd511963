package spoke_test

import (
	"testing"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
)

// BenchmarkCachedCalls makes calls that need neither the hub nor a disk, so their cost is that of the metadata cache.
func BenchmarkCachedCalls(b *testing.B) {
	ctx := b.Context()
	must := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	fs := local.NewHub(b).Volatile("a", spoke.Config{}).Portal("main").As(fabric.Root())
	file, _, err := fs.Make(ctx, fabric.RootIno, "f", fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644})
	must(err)
	open, err := fs.Open(ctx, file.Ino, fabric.OpenRead|fabric.OpenWrite)
	must(err)
	data := make([]byte, 4096)
	_, _, err = open.WriteAt(ctx, data, 0)
	must(err)
	must(open.Sync(ctx))

	b.Run("read", func(b *testing.B) {
		for b.Loop() {
			_, err := open.ReadAt(ctx, data, 0)
			must(err)
		}
	})
	b.Run("lookup", func(b *testing.B) {
		for b.Loop() {
			_, err := fs.Lookup(ctx, fabric.RootIno, "f")
			must(err)
		}
	})
	b.Run("open", func(b *testing.B) {
		for b.Loop() {
			f, err := fs.Open(ctx, file.Ino, fabric.OpenRead)
			must(err)
			must(f.Close(ctx))
		}
	})
}
