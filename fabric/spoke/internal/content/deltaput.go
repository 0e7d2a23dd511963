package content

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/spokefs/spokefs/fabric/spoke/internal/earlier"
	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
	"github.com/spokefs/spokefs/storage/transfer/delta"
)

// matcher finds the earlier version for each block of an upload. It keeps a match for as long as that fits. A search that fails
// is followed by a pause of one block for each candidate, so searching costs the same for each byte however many there are.
type matcher struct {
	s        *Store
	match    *earlier.Match // the last one found
	pause    int            // blocks until the next search
	compared bool           // a search has had candidates
}

// outcomeOf returns what has become of an upload with a matcher, which may be nil.
func (s *Store) outcomeOf(m *matcher) earlier.Outcome {
	switch up, _ := s.cfg.DeltasPay(); {
	case m == nil && up:
		return earlier.SmallChange
	case m == nil:
		return earlier.FastLink
	case m.match != nil:
		return earlier.Found
	case m.compared:
		return earlier.Unlike
	}
	return earlier.NoCandidate
}

// newMatcher returns nil unless an upload is worth deltas. A small change of a large file is not: its writer would wait for
// the hub to read the bucket.
func (s *Store) newMatcher(v *Version) *matcher {
	up, _ := s.cfg.DeltasPay()
	isLarge := v.Over.bytes() >= earlier.MinSize || v.Grow != nil && v.Over.bytes() >= maxBlock
	if !up || !isLarge {
		return nil
	}
	return &matcher{s: s}
}

// matchOf returns the earlier version that a block resembles, or nil. m may be nil.
func (m *matcher) matchOf(v *Version, b *block) *earlier.Match {
	if m == nil {
		return nil
	}
	samples, read := samplesOf(b), earlier.Reader(m.s.readEarlier)
	if m.match != nil && m.match.Gain(samples, read) > 0 {
		return m.match
	}
	if m.pause > 0 {
		m.pause--
		return nil
	}
	candidates := m.s.recent.CandidatesToSend(v.Size)
	m.compared = m.compared || len(candidates) > 0
	if b.off == 0 {
		read = m.s.recent.Remembering(read)
	}
	match, found := earlier.Choose(v.Size, samples, candidates, read)
	if !found {
		m.pause = len(candidates)
		return nil
	}
	m.match = &match
	return m.match
}

// readEarlier is the earlier.Reader of uploads.
func (s *Store) readEarlier(f earlier.File, p []byte, off int64) bool {
	return s.readOwn(s.baseAt(s.localNode, f, off, int64(len(p))), p)
}

// readOwn reads a base, which may be nil, from this node's cache. An upload must not wait for other nodes.
func (s *Store) readOwn(base delta.Base, dst []byte) bool {
	for i := range base {
		base[i].Run = 0
	}
	return base != nil && s.cache.ReadBase(context.Background(), base, dst)
}

// samplesOf returns three samples of a block, or none of a short one.
func samplesOf(b *block) (samples []earlier.Sample) {
	raw := *b.buf
	if len(raw) < 6*earlier.SampleSize {
		return nil
	}
	for _, sixths := range [...]int{1, 3, 5} {
		at := len(raw) / 6 * sixths
		samples = append(samples, earlier.SampleOf(raw[at:], b.off+int64(at)))
	}
	return samples
}

// WithDeltas returns Blobs whose Put sends the chunks that have a base as deltas. If the hub cannot rebuild one, as when it has
// collected the base, Put sends them all again whole.
func (s *Store) WithDeltas(to transfer.Blobs) transfer.Blobs { return deltaBlobs{to, s} }

type deltaBlobs struct {
	transfer.Blobs
	s *Store
}

// Missing implements transfer.Blobs. It forgets the places of the chunks that the hub has.
func (d deltaBlobs) Missing(ctx context.Context, refs, dst []storage.Ref) ([]storage.Ref, error) {
	all, err := d.Blobs.Missing(ctx, refs, dst)
	if err != nil || len(all)-len(dst) == len(refs) {
		return all, err
	}
	missing := map[storage.Ref]bool{}
	for _, ref := range all[len(dst):] {
		missing[ref] = true
	}
	for _, ref := range refs {
		if !missing[ref] {
			d.s.places.Take(ref)
		}
	}
	return all, nil
}

// Put implements transfer.Blobs.
func (d deltaBlobs) Put(ctx context.Context, class storage.Class, blobs []storage.Blob, _ ...*[]byte) error {
	places := map[int]earlier.Place{}
	for i, b := range blobs {
		at, hadPlace := d.s.places.Take(b.Ref)
		if hadPlace && b.Form == storage.Raw {
			places[i] = at
		}
	}
	if len(places) == 0 {
		return d.Blobs.Put(ctx, class, blobs)
	}
	err := d.Blobs.Put(ctx, class, d.s.recode(blobs, places, true))
	if errors.Is(err, storage.ErrInvalid) {
		for _, at := range places { // order does not matter
			d.s.recent.Forget(at.Match.File)
		}
		return d.Blobs.Put(ctx, class, d.s.recode(blobs, places, false))
	}
	if err != nil { // the caller may try again
		for i, at := range places { // order does not matter
			d.s.places.Put(blobs[i].Ref, at)
		}
	}
	return err
}

// recode returns the blobs with each chunk that has a place in its shortest form. That may be a delta only if deltas is set.
func (s *Store) recode(blobs []storage.Blob, places map[int]earlier.Place, deltas bool) []storage.Blob {
	s.sealers <- struct{}{}
	defer func() { <-s.sealers }()
	scratch := bufpool.Get(2 * int(s.cfg.Chunking.Max))
	defer bufpool.Put(scratch)
	blobs = slices.Clone(blobs)
	for i, b := range blobs {
		at, placed := places[i]
		if !placed {
			continue
		}
		if deltas {
			blobs[i] = s.asDelta(b, at, *scratch)
		}
		if len(blobs[i].Data) <= len(b.Data)/8 { // compression would hardly do better
			continue
		}
		sealed := s.hasher.SealDense(b.Data, *scratch, storage.Planes)
		if len(sealed.Data) < len(blobs[i].Data) {
			sealed.Data = bytes.Clone(sealed.Data)
			blobs[i] = sealed
		}
	}
	return blobs
}

// asDelta returns a raw chunk as a delta, or unchanged if its base is gone or the delta would be no shorter.
func (s *Store) asDelta(b storage.Blob, at earlier.Place, scratch []byte) storage.Blob {
	base := s.baseOf(b.Ref, at)
	old := bufpool.Get(len(b.Data))
	defer bufpool.Put(old)
	hasBase := s.readOwn(base, *old)
	if !hasBase {
		return b
	}
	data, pays := delta.Encode(scratch[:0], base, *old, b.Data, len(b.Data)*7/8)
	if pays {
		b.Form = delta.Form
		b.Data = bytes.Clone(data)
	}
	return b
}
