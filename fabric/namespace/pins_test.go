package namespace

import (
	"slices"
	"testing"

	"github.com/spokefs/spokefs/internal/golden"
	"github.com/spokefs/spokefs/storage"
)

func TestEndPinsSparesThePinsThatWereSetSinceTheLastOne(t *testing.T) {
	s := newStepper()
	dropped, shared := storage.Ref{Sum: [32]byte{1}, Len: 10}, storage.Ref{Sum: [32]byte{2}, Len: 10}
	s.asHub(&PackBegin{Key: "pack"})
	s.asHub(&PackEnd{Key: "pack", Size: 100, Entries: []PackEntry{
		{Ref: dropped, Kind: storage.Chunk, Form: storage.Raw, Off: 16, Len: 10, For: s.from.Session},
		{Ref: shared, Kind: storage.Chunk, Form: storage.Raw, Off: 26, Len: 10, For: s.from.Session},
	}})
	endPins := func(want ...storage.Ref) {
		t.Helper()
		s.do(&EndPins{})
		var left []storage.Ref
		for _, ref := range Pins(s) {
			left = append(left, ref)
		}
		if !slices.Equal(left, want) {
			t.Fatalf("pinned: %v, want %v", left, want)
		}
	}
	endPins(dropped, shared)
	golden.Format(t, "testdata/aged-pin-v1.golden", []byte(s.records(keyPin)))
	s.asHub(&Pin{Session: s.from.Session, Epoch: 1, Refs: []storage.Ref{shared}})
	endPins(shared)
	endPins()
}
