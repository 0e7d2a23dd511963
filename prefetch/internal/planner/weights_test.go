package planner

import (
	"testing"
	"time"

	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/format"
)

const modelTensors, tensorSize = 64, 4 << 20

// model is a file of tensors of which the cache holds 30 %.
type model struct {
	*archive
	members []format.Member
}

// openModel reads a model's index. turn returns the Tensor of the member at a place in the file.
func openModel(kind prefetch.Kind, turn func(place int) int) *model {
	m := &model{archive: newArchive(modelTensors, 1, tensorSize, 0.3)}
	for i := range modelTensors {
		m.members = append(m.members, format.Member{Off: int64(i) * tensorSize, Len: tensorSize, Tensor: turn(i)})
	}
	m.readAt(0, page)
	m.Parsed(firstIno, kind, m.members)
	return m
}

func (m *model) readAt(off, length int64) (hit bool) {
	a := prefetch.Access{At: m.now.Add(10 * time.Millisecond), Op: prefetch.Read, Ino: firstIno, Off: off, Len: length, Size: m.size()}
	if hit = m.cached[start{firstIno, off / page}] > 0; !hit {
		a.Hit = prefetch.Miss
	}
	m.Observe(&a)
	m.settleDown()
	return hit
}

func TestTensorsAreFetchedInTheOrderOfLayers(t *testing.T) {
	const request = 1 << 20 // one unit
	for name, c := range map[string]struct {
		step, mostMisses int
	}{
		"as expected":      {1, 3},
		"in another order": {27, modelTensors}, // only the start of each tensor may miss
	} {
		m := openModel(prefetch.Safetensors, func(place int) int { return 1 + place*11%modelTensors })
		tensors, misses := tensorsOf(m.members), 0
		for i := range tensors {
			tensor := tensors[i*c.step%modelTensors]
			for off := tensor.Off; off < tensor.Off+tensor.Len; off += request {
				if !m.readAt(off, request) {
					misses++
				}
			}
		}
		if misses > c.mostMisses || m.fetched > m.size() {
			t.Errorf("%s: %d reads missed, and %d bytes of %d were fetched", name, misses, m.fetched, m.size())
		}
	}
}

func TestHeadersOfACheckpointAreFetchedTogether(t *testing.T) {
	m := openModel(prefetch.Zip, func(place int) int { return 1 + place })
	m.room = 2 * m.size() // so that what is not held stays
	m.readAt(m.members[1].Off, page)
	m.readAt(m.members[2].Off, page)
	for i, member := range m.members[3:] {
		if !m.readAt(member.Off, page) {
			t.Fatalf("header %d missed", 3+i)
		}
	}
	if m.fetched > 2*tensorSize {
		t.Errorf("the headers fetched %d bytes", m.fetched)
	}
}
