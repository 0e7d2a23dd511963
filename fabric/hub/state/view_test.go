package state_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/spokefs/spokefs/fabric/hub/state"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/storage/disk"
)

func all(v kv.View) string { return between(v, nil, nil) }

func between(v kv.View, from, to []byte) string {
	var text []byte
	for k, p := range v.Scan(from, to) {
		text = fmt.Appendf(text, "%x=%x ", k, p)
	}
	return string(text)
}

// Commands read what the reference does, over writes of all kinds and sizes, batches, and a restore.
func TestCommandsReadWhatWasWritten(t *testing.T) {
	rng, want := rand.New(rand.NewPCG(1, 1)), &kv.Mem{}
	m, err := state.Open(state.Config{Apply: func(v kv.View, index uint64, _ []byte) []byte {
		if rng.IntN(2) == 0 {
			v.Preload([][]byte{{0}, {1}, {2}, {3}, {4}, {5}, {6}, {7}})
		}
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

// A view shows the state of its moment, by key and by range, wherever the records are by then: recent, handed over
// to Pebble for want of room, for a scan or for a checkpoint, or written again.
func TestViewsShowTheirMoment(t *testing.T) {
	rng, want := rand.New(rand.NewPCG(2, 2)), &kv.Mem{}
	key := func() []byte { return []byte{byte(rng.IntN(3)), byte(rng.IntN(100))}[:min(rng.IntN(30), 2)] }
	m, err := state.Open(state.Config{Recent: 40 << 10, Apply: func(v kv.View, index uint64, _ []byte) []byte {
		k, to, what := key(), key(), rng.IntN(400)
		for _, v := range []kv.View{v, want} {
			switch {
			case what == 0 && bytes.Compare(k, to) < 0:
				v.DeleteRange(k, to)
			case what < 100:
				v.Delete(k)
			default:
				v.Set(k, fmt.Append(nil, index))
			}
		}
		return nil
	}}, disk.NewMem())
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	var checks [8]func()
	for i := range 4000 {
		m.Apply([]uint64{m.Applied() + 1, m.Applied() + 2}, make([][]byte, 2))
		if i%1000 == 999 && m.Checkpoint("saved") != nil {
			t.Fatal("no checkpoint")
		}
		at := rng.IntN(len(checks))
		if checks[at] != nil {
			checks[at]()
		}
		v, done := m.View()
		then, k, from, to, scans := want.Clone(), key(), key(), key(), rng.IntN(100) == 0 || i > 3000
		checks[at] = func() {
			defer done()
			if i%2 == 0 {
				v.Preload([][]byte{k, from, to, key()})
			}
			if got, p := fmt.Sprint(v.Get(k)), fmt.Sprint(then.Get(k)); got != p {
				t.Errorf("key %x after round %d is %s, want %s", k, i, got, p)
			}
			if scans && (between(v, from, to) != between(then, from, to) || all(v) != all(then)) {
				t.Errorf("after round %d there is %s, want %s; or it differs from %x to %x", i, all(v), all(then), from, to)
			}
		}
	}
	for _, check := range checks {
		check()
	}
}
