package replica

import (
	"errors"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/internal/golden"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/mem"
)

func TestPulseFormat(t *testing.T) {
	pulse := Pulse{Version: 1, At: noon, Streams: map[string]StreamEnd{System: {"a", 9, noon}, "left-out": {Number: 2}}}
	p := pulse.encode()
	golden.Format(t, "testdata/pulse-v1.golden", p)
	if back, err := decodePulse(p); err != nil || !reflect.DeepEqual(back, pulse) {
		t.Errorf("read back %+v, %v", back, err)
	}
	for i := range p {
		flipped := slices.Clone(p)
		flipped[i] ^= 1
		for _, damaged := range [][]byte{flipped, p[:i]} {
			if _, err := decodePulse(damaged); !errors.Is(err, storage.ErrCorrupt) {
				t.Errorf("damage at %d: %v", i, err)
			}
		}
	}
}

func TestWhatPulsesConfirm(t *testing.T) {
	same := StreamEnd{"a", 9, noon}
	for name, c := range map[string]struct {
		nodes []StreamEnd
		age   time.Duration
		atEnd bool
		asOf  time.Time
	}{
		"no pulse":          {},
		"the same segment":  {[]StreamEnd{same}, 0, true, noon},
		"an old pulse":      {[]StreamEnd{same}, time.Hour, false, noon},
		"a later segment":   {nodes: []StreamEnd{{"a", 10, noon}}},
		"another origin":    {nodes: []StreamEnd{{"b", 9, noon}}},
		"an earlier leader": {[]StreamEnd{same, {"a", 8, noon.Add(time.Second)}}, 0, true, noon},
		"a later leader":    {[]StreamEnd{same, {"a", 10, noon.Add(time.Second)}}, 0, false, noon},
	} {
		r := Replica{Plain: &mem.Bucket{}}
		for i, end := range c.nodes {
			w := PulseWriter{Node: string(rune('a' + i))}
			for _, ago := range []time.Duration{2 * time.Second, time.Second, 0} {
				_, err := w.Write(t.Context(), r, Pulse{At: noon.Add(-ago), Streams: map[string]StreamEnd{System: end}})
				must(t, err)
			}
		}
		var all Pulses
		f := Follower{at: Header{Number: 9, Origin: Base{Name: "a"}}}
		must(t, all.Refresh(t.Context(), r, noon.Add(c.age)))
		if atEnd := all.Confirm(&f, System, noon.Add(c.age)); atEnd != c.atEnd || !f.At().AsOf.Equal(c.asOf) {
			t.Errorf("%s: at the end %v, as of %v", name, atEnd, f.At().AsOf)
		}
		if keys, _ := keysOf(t.Context(), r.Plain, ""); len(keys) != 2*len(c.nodes) {
			t.Errorf("%s: %v are left", name, keys)
		}
	}
}
