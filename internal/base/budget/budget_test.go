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
		if most := max(hub, spoke) + s.Idle; most > memory*2/3 || s.Heap >= memory {
			t.Errorf("of %d MiB, buffers take %d and the heap %d", memory>>20, most>>20, s.Heap>>20)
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
