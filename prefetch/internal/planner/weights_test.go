package planner

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/detect"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
	"github.com/spokefs/spokefs/prefetch/internal/format"
)

const modelTensors, tensorSize = 64, 4 << 20

// network is a file of tensors of which the cache holds 30 %.
type network struct {
	*archive
	members []format.Member
}

// openModel reads a model's index. turn returns the Tensor of the member at a place in the file.
func openModel(kind prefetch.Kind, turn func(place int) int) *network {
	m := &network{archive: newArchive(modelTensors, 1, tensorSize, 0.3)}
	for i := range modelTensors {
		m.members = append(m.members, format.Member{Off: int64(i) * tensorSize, Len: tensorSize, Tensor: turn(i)})
	}
	m.readAt(0, page)
	m.Parsed(firstIno, kind, m.members)
	return m
}

func (m *network) readAt(off, length int64) (hit bool) {
	a := prefetch.Access{At: m.now.Add(10 * time.Millisecond), Op: prefetch.Read, Ino: firstIno, Off: off, Len: length, Size: m.size()}
	if hit = m.cached[pageAt{firstIno, off / page}] > 0; !hit {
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
		tensors, misses := format.Tensors(m.members), 0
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

// A shard has its layers 10 and 11 before 7, 8 and 9, and transformers probes them by number.
func TestProbesThatBeginInTheMiddleAreFetchedTogether(t *testing.T) {
	m := openModel(prefetch.Safetensors, func(place int) int { return 1 + (place+modelTensors/2)%modelTensors })
	m.room = 2 * m.size() // so that what is not held stays
	for i, tensor := range format.Tensors(m.members) {
		if tensor.Off > 0 && !m.readAt(tensor.Off, page) && i >= 2 {
			t.Fatalf("probe %d missed", i)
		}
	}
}

// transformers probes the tensors of all shards, and then reads one shard after the other, each for several seconds.
func TestTheShardsOfAModelFollowEachOther(t *testing.T) {
	const shards, tensors, request = 4, 16, 1 << 20
	w := newWorld(0, shards*tensors*tensorSize*3/10)
	s := w.catalog.newSet(detect.Candidate{Root: setDir, Kind: prefetch.Safetensors}, shards)
	var members []format.Member
	for i := range tensors {
		members = append(members, format.Member{Off: int64(i) * tensorSize, Len: tensorSize, Tensor: 1 + i*5%tensors})
	}
	members[0] = format.Member{Off: page, Len: tensorSize - page, Tensor: 1} // after the index
	misses := 0
	read := func(ino fabric.Ino, off, length int64) {
		took := time.Duration(length) * 100 * time.Millisecond / request
		a := prefetch.Access{At: w.now.Add(took), Op: prefetch.Read, Ino: ino, Off: off, Len: length, Size: tensors * tensorSize}
		if s.units[s.files[s.find(ino)].unitAt(off)].slot == 0 {
			a.Hit = prefetch.Miss
			misses++
		}
		w.Observe(&a)
		w.settleDown()
	}
	for ino := firstIno; ino < firstIno+shards; ino++ {
		w.catalog.claim(s, ino, tensors*tensorSize)
		read(ino, 0, page)
		w.Parsed(ino, prefetch.Safetensors, members)
		for _, m := range members[1:] {
			read(ino, m.Off, page)
		}
	}
	misses = 0
	for ino := firstIno; ino < firstIno+shards; ino++ {
		for _, m := range format.Tensors(members) {
			for off := m.Off; off < m.Off+m.Len; off += request - off%request {
				read(ino, off, request-off%request)
			}
		}
	}
	if wasted := w.Report(w.now).Total.Wasted; misses > 2*shards || wasted > shards*tensorSize {
		t.Errorf("%d reads missed, and %d bytes were wasted", misses, wasted)
	}
	if got := s.pattern(); got != "a model is loaded" {
		t.Errorf("the pattern is %q", got)
	}
	if got := fmt.Sprint(w.advisor.advice(s, &prefetch.Job{Read: 100, WaitedBytes: 50, Waited: time.Minute})); !strings.Contains(got, "spokefs warm") {
		t.Errorf("the advice is %s", got)
	}
}

// sharedLoad is processes that load one model through the same kernel, which asks for each page once.
type sharedLoad struct {
	*network
	arrived  extent.Set
	requests uint32
	misses   int
}

func (s *sharedLoad) Fetch(b *Batch) {
	for _, r := range b.Ranges {
		s.arrived.Add(record{Off: r.Off, Len: r.Len})
	}
	s.network.Fetch(b)
}

// request is made by the next of four processes.
func (s *sharedLoad) request(off, length int64) {
	s.requests++
	a := prefetch.Access{At: s.now.Add(time.Millisecond), Op: prefetch.Read, Ino: firstIno, Off: off, Len: length, Size: s.size()}
	a.Process = 1 + s.requests%4
	if s.arrived.GapFrom(off) < off+length {
		a.Hit = prefetch.Miss
		s.misses++
	}
	s.Observe(&a)
	s.settleDown()
	if a.Hit == prefetch.Miss {
		a.Op, a.At, a.Waited = prefetch.Wait, s.now, time.Millisecond
		s.Observe(&a)
	}
}

func TestProcessesThatLoadAModelTogetherLeaveNoGaps(t *testing.T) {
	const fragment, around = 32 << 10, 128 << 10
	s := &sharedLoad{network: openModel(prefetch.Safetensors, func(place int) int { return 1 + place })}
	s.Planner.effects, s.room = s, 2*s.size()
	s.arrived.Add(record{Len: s.fetched}) // with the index
	for _, tensor := range s.members[1:] {
		for _, part := range []int64{1, 0, 5, 3, 2, 7, 4, 6} {
			s.request(tensor.Off-around+part*fragment, fragment)
		}
	}
	if s.misses > 3*2*around/fragment {
		t.Errorf("%d requests of the probes missed", s.misses)
	}
	s.misses = 0
	for _, tensor := range s.members {
		for off := tensor.Off + around; off < tensor.Off+tensor.Len-around; off += 2 * around {
			s.request(off, 2*around)
		}
	}
	if s.misses > 3 {
		t.Errorf("%d requests missed after the probes", s.misses)
	}
}
