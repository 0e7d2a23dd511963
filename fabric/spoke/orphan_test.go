package spoke_test

import (
	"fmt"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
)

// A file that one site removes while another has it open is that one's alone, and goes with its last close.
func TestRemovedElsewhereWhileOpen(t *testing.T) {
	h, ctx := local.NewHub(t), t.Context()
	a := h.Beside("a", spoke.Config{}).Portal("main").As(fabric.Root())
	b := h.Beside("b", spoke.Config{}).Portal("main").As(fabric.Root())
	for _, usedAfter := range []bool{false, true} {
		file, _, err := a.Make(ctx, a.Root(), "f", fabric.NodeSpec{Type: fabric.TypeFile})
		if err != nil {
			t.Fatal(err)
		}
		f := must[fabric.File](t)(a.Open(ctx, file.Ino, fabric.OpenRead))
		must[fabric.Change](t)(b.Remove(ctx, b.Root(), "f", fabric.RemoveFile, fabric.Cond{}))
		if _, err := b.Open(ctx, file.Ino, fabric.OpenRead); fabric.CodeOf(err) != fabric.Stale {
			t.Errorf("opened where it is not held: %v", err)
		}
		if usedAfter {
			must[fabric.Attr](t)(f.Stat(ctx))
		}
		if err := f.Close(ctx); err != nil {
			t.Fatal(err)
		}
		harness.Eventually(t, "it is freed", func() error {
			if _, err := b.Stat(ctx, file.Ino); fabric.CodeOf(err) != fabric.Stale {
				return fmt.Errorf("stat says %v", err)
			}
			return nil
		})
	}
}
