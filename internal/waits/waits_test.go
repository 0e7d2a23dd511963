package waits

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestAQueueThatMovesIsNotStalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		expect := func(want string) {
			t.Helper()
			time.Sleep(time.Second)
			if got := fmt.Sprint(s.List()); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
		first, second, other := s.Begin("disk"), s.Begin("disk"), s.Begin("bucket")
		expect("[{bucket 1 1s 1s} {disk 2 1s 1s}]")
		second.End()
		expect("[{bucket 1 2s 2s} {disk 1 2s 1s}]")
		first.End()
		other.End()
		expect("[]")
		s.Begin("disk")
		expect("[{disk 1 1s 1s}]")
	})
}
