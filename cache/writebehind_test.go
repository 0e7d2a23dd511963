package cache

import (
	"slices"
	"testing"
)

func TestOnlyALongRunOfWritesIsSentToTheDisk(t *testing.T) {
	const segmentMiB, lag = 64, writeBehindLag * writeBehindStep >> 20 / 64
	var w writeBehind
	var sent []uint64
	for mib := range int64((lag + 3) * segmentMiB) {
		if due := w.step(&segment{number: uint64(mib / segmentMiB)}, mib<<20); due != nil {
			sent = append(sent, due.number)
		}
	}
	if sent = slices.Compact(sent); !slices.Equal(sent, []uint64{0, 1, 2}) {
		t.Errorf("the segments %v were sent, want all but the last %d", sent, lag)
	}
}
