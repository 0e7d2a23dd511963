package pack

import "sync"

const (
	// maxMissedPacks is the capacity of each generation of misses: 512 GiB of full packs, in about 7 MiB.
	maxMissedPacks = 32 << 10
	// missSpan is how many bytes of a pack share a bit. It is the least size of a chunk that is not the last of its file.
	missSpan = 16 << 10
)

// missBits has a bit for each missSpan of a full pack.
type missBits [16]uint64

// misses remembers which chunks have been read from packs. Most are read once, by the one site that needs them, and
// caching those would be wasted work.
type misses struct {
	mu       sync.Mutex // guards all
	now, old map[string]*missBits
}

// note records a read and reports whether there was one before. It may take a small blob for its neighbour.
func (m *misses) note(l Location) (again bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	bits := m.now[l.Key]
	if bits == nil {
		if bits = m.old[l.Key]; bits == nil {
			bits = &missBits{}
		}
		if m.now == nil || len(m.now) >= maxMissedPacks {
			m.now, m.old = map[string]*missBits{}, m.now
		}
		m.now[l.Key] = bits
	}
	n := int(l.Off / missSpan)
	word, bit := &bits[n/64%len(bits)], uint64(1)<<(n%64)
	again = *word&bit != 0
	*word |= bit
	return again
}
