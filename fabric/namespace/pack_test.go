package namespace

import (
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage"
)

func TestASpokesPackReplacesNoChunkThatIsInUse(t *testing.T) {
	for state, want := range map[PackState]fabric.Code{PackWhole: fabric.OK, PackWorn: fabric.Precondition, PackBad: fabric.Precondition} {
		s := newStepper()
		chunk := PackEntry{Ref: storage.Ref{Sum: [32]byte{1}, Len: 10}, Kind: storage.Chunk, Form: storage.Raw, Len: 10}
		store := func(key string) fabric.Code {
			s.asHub(&PackBegin{Key: key})
			return Apply(s, 1, Command{Ops: []Op{&PackEnd{Key: key, Size: 100, Entries: []PackEntry{chunk}}}}).Ops[0].Code
		}
		store("first")
		s.asHub(&SetPacks{Packs: []uint64{1}, State: state})
		got := store("second-" + storage.SpokeAsWriter("west"))
		if l, _ := Locate(s, chunk.Ref); got != want || l.Key != "first" {
			t.Errorf("beside a pack in state %d: %v, and the chunk is in %q", state, got, l.Key)
		}
	}
}
