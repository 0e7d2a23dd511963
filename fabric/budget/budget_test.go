package budget

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestTheSharesOfEachRoleLeaveRoom(t *testing.T) {
	for memory := int64(least); memory <= 4<<40; memory += memory / 3 {
		s := Divide(memory)
		hub := s.Uploads + s.Packs + s.Reads + s.Ahead + s.Recent + s.Copies + s.State
		spoke := s.Sending + s.Fetching + s.Chunks
		if most := max(hub, spoke) + s.Idle; most > memory*2/3 {
			t.Errorf("of %d MiB, buffers take %d", memory>>20, most>>20)
		}
	}
}

func TestTheHeapHasRoomAboveWhatIsInUse(t *testing.T) {
	for _, c := range []struct {
		name                      string
		memory, limit, live, want int64 // in MiB
	}{
		{"little in use", 1024, 65536, 100, 896},
		{"all buffers in use", 512, 65536, 360, 448},
		{"an index beyond a pod's request", 1024, 65536, 1200, 1414},
		{"near the machine's memory", 1024, 1600, 1200, 1400},
		{"a pod with a limit", 1024, 1024, 800, 896},
		{"a setting above the machine's memory", 2048, 1024, 100, 1792},
	} {
		if got := Heap(c.memory<<20, c.limit<<20, c.live<<20) >> 20; got != c.want {
			t.Errorf("%s: %d MiB, want %d", c.name, got, c.want)
		}
	}
}

func TestEveryShareOfPacksHoldsOne(t *testing.T) {
	for _, memory := range []int64{0, 1, 1 << 30} {
		if s := Divide(memory); min(s.Uploads, s.Packs, s.Reads, s.Ahead, s.Copies, s.Sending) < 16<<20 {
			t.Errorf("%d bytes: %+v", memory, s)
		}
	}
}

func TestTakeSoonGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := NewShare(10), time.Now()
		if !s.TryTake(6) || s.TakeSoon(t.Context(), 6) || time.Since(began) != Patience {
			t.Fatal("the share was overdrawn, or the wait was not Patience")
		}
		time.AfterFunc(Patience/2, func() { s.Give(6) })
		if !s.TakeSoon(t.Context(), s.Fit(11)) || s.TryTake(1) {
			t.Error("a waiter did not get the whole share")
		}
	})
}
