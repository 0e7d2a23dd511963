package upload

import (
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage"
)

func TestARefusedPublishIsRepeatedOnlyWhileOthersSucceed(t *testing.T) {
	var u Uploader
	root, other := storage.Ref{Len: 1}, storage.Ref{Len: 2}
	retry := u.NewPinRetry()
	for i := range 3 * maxRefusals {
		u.NewPinRetry().NoteOutcome(root, fabric.OK)
		if !retry.NoteOutcome(root, fabric.Invalid) {
			t.Fatalf("it gives up after %d publishes of its root", i+1)
		}
	}
	refusals := 1
	for ; refusals <= maxRefusals && retry.NoteOutcome(root, fabric.Invalid); refusals++ {
		u.NewPinRetry().NoteOutcome(other, fabric.OK)
	}
	if refusals != maxRefusals {
		t.Errorf("it takes %d unexplained refusals, want %d", refusals, maxRefusals)
	}
}

// Uploads of two seconds overlap, so the node never pauses. One of ten seconds is among them.
func TestSparePinsEndWithoutAPauseInTheUploads(t *testing.T) {
	var u pinUsers
	u.end(u.begin(), true)
	long, last := u.begin(), u.begin()
	var rounds []int
	for second := range 30 {
		next := u.begin()
		u.end(last, false)
		last = next
		if second == 10 {
			u.end(long, false)
		}
		if now := fabric.Instant(second * int(time.Second)); u.beginRound(now) {
			u.endRound(now)
			rounds = append(rounds, second)
		}
	}
	if !slices.Equal(rounds, []int{0, 10, 13}) {
		t.Errorf("rounds after %v seconds", rounds)
	}
}
