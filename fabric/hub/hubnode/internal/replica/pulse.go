package replica

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/spokefs/spokefs/storage"
)

const (
	pulseVersion = 1
	maxPulse     = 16 << 20 // bytes
)

// Pulse says where the streams end that one hub node ships. With it, an idle stream needs neither empty segments nor listings.
// A pulse stays true for ever, and losing one costs only requests.
type Pulse struct {
	Version int                  `json:"version"`
	At      time.Time            `json:"at"`
	Streams map[string]StreamEnd `json:"streams"`
}

// StreamEnd names a stream's newest segment.
type StreamEnd struct {
	Origin string `json:"origin,omitempty"`
	Number uint64 `json:"number"`
	// AsOf is as in the segment's Header, but later.
	AsOf time.Time `json:"as_of,omitzero"`
}

func (p Pulse) encode() []byte {
	p.Version = pulseVersion
	body, _ := json.Marshal(p) // strings, numbers and present times cannot fail
	body = append(body, '\n')
	return binary.BigEndian.AppendUint32(body, crc32.Checksum(body, castagnoli))
}

func decodePulse(body []byte) (p Pulse, _ error) {
	end := len(body) - crc32.Size
	if end < 0 || binary.BigEndian.Uint32(body[end:]) != crc32.Checksum(body[:end], castagnoli) ||
		json.Unmarshal(body[:end], &p) != nil || p.Version != pulseVersion {
		return Pulse{}, fmt.Errorf("the pulse is damaged, or of a later release: %w", storage.ErrCorrupt)
	}
	return p, nil
}

func (r Replica) pulses() storage.Bucket { return prefixed{r.Plain, r.prefix() + "pulses/"} }

// PulseWriter writes the pulses of one node. It is not safe for concurrent use.
type PulseWriter struct {
	Node   string
	series series
}

// Write adds a pulse. lost reports whether the last one has vanished, as when somebody has emptied the bucket.
func (w *PulseWriter) Write(ctx context.Context, r Replica, p Pulse) (lost bool, _ error) {
	if n := len(w.series.written); n > 0 {
		found, err := exists(ctx, r.pulses(), w.series.written[n-1])
		if err != nil {
			return false, err
		}
		lost = !found
	}
	return lost, w.series.add(ctx, r.pulses(), p.At, "-"+w.Node, p.encode())
}

// Pulses has the newest pulse of each node. The zero value is ready. Only Refresh is not safe for concurrent use.
type Pulses struct {
	byKey map[string]Pulse
}

// Refresh reads the pulses that are new. It leaves out those that are damaged.
func (all *Pulses) Refresh(ctx context.Context, r Replica, now time.Time) error {
	var near time.Time
	for _, p := range all.byKey {
		if p.At.After(near) {
			near = p.At
		}
	}
	if near.IsZero() {
		near = now
	}
	keys, err := newestKeys(ctx, r.pulses(), near)
	if err != nil {
		return err
	}
	newest := map[string]string{}
	for _, key := range keys {
		newest[writerOf(key)] = key
	}
	found := map[string]Pulse{}
	for _, key := range newest {
		p, known := all.byKey[key]
		if !known {
			body, err := readObject(ctx, r.pulses(), key, maxPulse)
			if err != nil && !IsDamage(err) {
				return err
			}
			p, _ = decodePulse(body)
		}
		found[key] = p
	}
	all.byKey = found
	return nil
}

// Confirm advances a follower's AsOf as far as the pulses allow. It reports whether the follower was at the end of its stream
// not long ago, and is not known to have fallen behind since.
func (all *Pulses) Confirm(f *Follower, stream string, now time.Time) (atEnd bool) {
	behind := false
	for _, p := range all.byKey {
		end, ok := p.Streams[stream]
		if !ok || end.Origin != f.at.Origin.Name || end.Number != f.at.Number {
			behind = behind || end.Number >= max(f.at.Number, 1) // a lower number may be that of an earlier leader
			continue
		}
		if end.AsOf.After(f.at.AsOf) {
			f.at.AsOf = end.AsOf
		}
		atEnd = atEnd || now.Sub(p.At).Abs() <= PulseEvery()+2*FollowEvery
	}
	return atEnd && !behind
}

// End returns where the stream ends. Resume or LeaveOut must have succeeded.
func (s *Shipper) End() StreamEnd {
	asOf, _ := s.AsOf() // first, so that it is not that of a later segment
	head := s.head.Load()
	return StreamEnd{Origin: head.Origin.Name, Number: head.Number, AsOf: asOf}
}
