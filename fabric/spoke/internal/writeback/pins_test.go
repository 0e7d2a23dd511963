package writeback

import (
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage"
)

func TestARefusedPublishIsRepeatedOnlyWhileOthersSucceed(t *testing.T) {
	var w Writer
	root, other := storage.Ref{Len: 1}, storage.Ref{Len: 2}
	retry := w.NewPinRetry()
	for i := range 3 * maxRefusals {
		w.NewPinRetry().Again(root, fabric.OK)
		if !retry.Again(root, fabric.Invalid) {
			t.Fatalf("it gives up after %d publishes of its root", i+1)
		}
	}
	refusals := 1
	for ; refusals <= maxRefusals && retry.Again(root, fabric.Invalid); refusals++ {
		w.NewPinRetry().Again(other, fabric.OK)
	}
	if refusals != maxRefusals {
		t.Errorf("it takes %d unexplained refusals, want %d", refusals, maxRefusals)
	}
}
