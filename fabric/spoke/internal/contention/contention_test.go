package contention

import (
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

func TestAPauseGrowsWhileRecallsGoOnAndStartsOverAfterQuiet(t *testing.T) {
	const longest = 64 * time.Second
	var p Pause
	now := fabric.Instant(time.Hour)
	for i, step := range []struct{ quiet, want time.Duration }{
		{0, time.Second}, {0, 4 * time.Second}, {longest - 1, 16 * time.Second}, {0, longest}, {0, longest}, {longest, time.Second},
	} {
		now = max(now, p.Until).Add(step.quiet)
		if p.NoteRecall(now, longest); p.Until.Sub(now) != step.want {
			t.Errorf("recall %d began a pause of %v, want %v", i, p.Until.Sub(now), step.want)
		}
	}
}
