package observe

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestARequestThatHangsShowsAmongOthersThatEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMeter(Config{})
		read := m.Op("nfs", "read")
		hanging := read.Begin()
		m.Op("fuse", "lock").Begin().Unwatch()
		m.Op(Bucket, "get").BeginIn(t.Context())
		for range 600 {
			call := read.Begin()
			time.Sleep(time.Second / 10)
			call.End(Result{})
		}
		read.Begin()
		if p := m.Pending(time.Second); len(p) != 1 || p[0].Name != "read" || p[0].Count != 1 || p[0].Longest.Round(time.Second) != time.Minute {
			t.Errorf("pending: %+v", p)
		}
		hanging.End(Result{})
		if p := m.Pending(time.Second); len(p) > 0 {
			t.Errorf("pending after the end: %+v", p)
		}
	})
}
