package state_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/state"
	"github.com/spokefs/spokefs/storage/disk"
)

func all(v kv.View) (text string) {
	for k, p := range v.Scan(nil, nil) {
		text += fmt.Sprintf("%x=%x ", k, p)
	}
	return text
}

// Commands read what the reference does, over writes of all kinds and sizes, batches, and a restore.
func TestCommandsReadWhatWasWritten(t *testing.T) {
	rng, want := rand.New(rand.NewPCG(1, 1)), &kv.Mem{}
	m, err := state.Open(state.Config{Apply: func(v kv.View, index uint64, _ []byte) []byte {
		for k := range byte(4) {
			got, ok := v.Get([]byte{k})
			if p, there := want.Get([]byte{k}); ok != there || !bytes.Equal(got, p) {
				t.Fatalf("key %d at %d is %x, %v; want %x, %v", k, index, got, ok, p, there)
			}
		}
		if index%3 == 0 && all(v) != all(want) {
			t.Fatalf("a scan at %d gives %s, want %s", index, all(v), all(want))
		}
		k, what := byte(rng.IntN(4)), rng.IntN(6)
		for _, v := range []kv.View{v, want} {
			switch what {
			case 4:
				v.Delete([]byte{k})
			case 5:
				v.DeleteRange([]byte{k}, []byte{k + 2})
			default:
				v.Set([]byte{k}, bytes.Repeat([]byte{byte(index)}, 200*what))
			}
		}
		return nil
	}}, disk.NewMem())
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	run := func() {
		for range 30 {
			m.Apply([]uint64{m.Applied() + 1, m.Applied() + 2}, make([][]byte, 2))
		}
	}
	run()
	saved, err := want.Clone(), m.Checkpoint("saved")
	run()
	if err := errors.Join(err, m.Restore("saved")); err != nil {
		t.Fatal(err)
	}
	want = saved
	run()
}
