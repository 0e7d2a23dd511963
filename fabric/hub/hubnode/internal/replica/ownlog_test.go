package replica

import (
	"testing"
	"time"

	"github.com/spokefs/spokefs/storage/backup"
	"github.com/spokefs/spokefs/storage/mem"
)

func TestOnlyABusyOwnLogGetsAnHourlyBase(t *testing.T) {
	saved := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	name, err := new(backup.Saver).Save(t.Context(), &mem.Bucket{}, "", saved, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		segments uint64
		age      time.Duration
		quiet    bool
	}{{0, 1000 * time.Hour, true}, {5, 2 * time.Hour, true}, {5, quietTime, false}, {quietSegments, time.Minute, false}} {
		h := Header{Number: 7 + c.segments, Base: Base{Name: name, Next: 7}}
		if got := h.isQuiet(saved.Add(c.age)); got != c.quiet {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
