package partial

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"
)

func TestARepeatedReadLeavesReportedBytesAlone(t *testing.T) {
	buf := make([]byte, 3*Step+1)
	var reports []int
	ctx := Watch(t.Context(), buf, func(filled int) { reports = append(reports, filled) })
	if err := ReadFull(ctx, bytes.NewReader(bytes.Repeat([]byte{1}, 2*Step-1)), buf); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Fatalf("a short body: %v", err)
	}
	if err := ReadFull(ctx, bytes.NewReader(bytes.Repeat([]byte{2}, len(buf))), buf); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(buf, append(bytes.Repeat([]byte{1}, Step), bytes.Repeat([]byte{2}, 2*Step+1)...)) {
		t.Error("want one step of the first attempt, and the rest of the second")
	}
	if want := []int{Step, 2 * Step, 3 * Step}; !slices.Equal(reports, want) {
		t.Errorf("reports %v, want %v", reports, want)
	}
}

func TestOnlyTheWatchedBufferIsReported(t *testing.T) {
	buf := make([]byte, 3*Step)
	ctx := Watch(t.Context(), buf, func(filled int) { t.Errorf("%d bytes were reported", filled) })
	for _, other := range [][]byte{make([]byte, len(buf)), buf[1:], buf[:2*Step], nil} {
		if err := ReadFull(ctx, bytes.NewReader(make([]byte, len(other))), other); err != nil {
			t.Error(err)
		}
	}
}
