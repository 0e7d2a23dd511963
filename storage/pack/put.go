package pack

import (
	"context"
	"encoding/base32"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric/observe"
	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/manifest"
)

// batch is a pack that is being filled or written.
type batch struct {
	Builder
	lane    *lane         // in which it was opened; nil if it was full from the start
	ample   chan struct{} // closed when it is large enough not to wait for its lane's turn
	full    chan struct{} // closed when nothing more goes in
	done    chan struct{} // closed after err and refused are set
	err     error
	traced  atomic.Pointer[context.Context] // has the span of a traced Put, which the pack's upload joins
	refused map[storage.Ref]bool            // manifest nodes that the index refused
}

func newBatch() *batch {
	return &batch{ample: make(chan struct{}), full: make(chan struct{}), done: make(chan struct{})}
}

// isAmple reports whether a pack is worth a request of its own. One connection would otherwise bound a lane's rate.
func (s *Store) isAmple(b *batch) bool { return 4*b.Size() >= s.cfg.Target }

// lane is a series of packs that Puts share. Small Puts have their own lane, because somebody usually waits for them, and a
// saturated store can take many seconds for the end of a large file.
type lane struct {
	open    *batch        // accepts blobs; if nil, the next Put opens one
	partial chan struct{} // held while a partial pack is being written
}

func newLane() *lane { return &lane{partial: make(chan struct{}, 1)} }

// smallPut is the size up to which a Put takes the lane of the small ones, in bytes.
const smallPut = 1 << 20

func (s *Store) laneOf(blobs []storage.Blob) *lane {
	if storage.SizeOf(blobs) <= smallPut {
		return s.small
	}
	return s.large
}

// Put implements transfer.Blobs for the hub itself.
func (s *Store) Put(ctx context.Context, c storage.Class, blobs []storage.Blob, owned ...*[]byte) error {
	return s.PutFor(ctx, c, Owner{}, blobs, owned...)
}

// PutFor is Put on behalf of a session, which gets the pins.
func (s *Store) PutFor(ctx context.Context, _ storage.Class, owner Owner, blobs []storage.Blob, owned ...*[]byte) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if len(blobs) > storage.MaxBatch {
		return fmt.Errorf("%d blobs: %w", len(blobs), storage.ErrInvalid)
	}
	entries, err := s.check(ctx, owner, blobs)
	if err != nil {
		return err
	}
	if s.fillsPack(entries, blobs) {
		return s.putAlone(ctx, entries, blobs, owned)
	}
	defer bufpool.PutAll(owned)
	return s.putShared(ctx, entries, blobs)
}

// putShared adds blobs to the open packs of their lane, and waits until those are indexed. Packs are written in parallel, so a
// manifest node may join a pack only once the Put's other packs, which may have its children, are indexed.
func (s *Store) putShared(ctx context.Context, entries []Entry, blobs []storage.Blob) error {
	lane := s.laneOf(blobs)
	var mine []*batch // the packs that have got blobs and have not been waited for, oldest first
	for i := 0; i < len(blobs); {
		if blobs[i].Kind == storage.Node && len(mine) > 1 {
			last := mine[len(mine)-1]
			if err := s.wait(ctx, mine[:len(mine)-1], blobs); err != nil {
				return err
			}
			mine = []*batch{last}
		}
		b, err := s.openPack(ctx, lane)
		if err != nil {
			return err
		}
		end := len(blobs)
		isNewPack := len(mine) == 0 || mine[len(mine)-1] != b
		if isNewPack && len(mine) > 0 { // only chunks may join it before the earlier packs are indexed
			if blobs[i].Kind == storage.Node {
				if err := s.wait(ctx, mine, blobs); err != nil {
					return err
				}
				mine = nil
				continue
			}
			for end = i; end < len(blobs) && blobs[end].Kind != storage.Node; {
				end++
			}
		}
		if observe.Traced(ctx) {
			b.traced.CompareAndSwap(nil, new(observe.Inherit(context.Background(), ctx)))
		}
		added := s.add(b, entries[i:end], blobs[i:end])
		i += added
		if added > 0 && isNewPack {
			mine = append(mine, b)
		}
	}
	return s.wait(ctx, mine, blobs)
}

// fillsPack reports whether the blobs fit into one pack and take at least three quarters of it.
func (s *Store) fillsPack(entries []Entry, blobs []storage.Blob) bool {
	children := 0
	for i := range entries {
		children += len(entries[i].Children)
	}
	size := storage.SizeOf(blobs)
	fits := size+headLen <= s.cfg.Target && len(blobs) <= s.cfg.MaxEntries && children <= s.cfg.MaxChildren
	return fits && 4*size >= 3*s.cfg.Target
}

// putAlone writes blobs as a pack of their own. That keeps a file's chunks together when several files are uploaded
// at once, and copies them outside the lock.
func (s *Store) putAlone(ctx context.Context, entries []Entry, blobs []storage.Blob, owned []*[]byte) error {
	if err := s.takeSlot(ctx); err != nil {
		return err
	}
	b := newBatch()
	b.reserve(storage.SizeOf(blobs), len(blobs))
	for i := range blobs {
		b.Add(entries[i], blobs[i].Data)
	}
	bufpool.PutAll(owned)
	close(b.full)
	s.queue <- b
	return s.wait(ctx, []*batch{b}, blobs)
}

// takeSlot waits until fewer than Writers+1 packs are unfinished, and there is memory for another.
func (s *Store) takeSlot(ctx context.Context) error {
	select {
	case s.slots <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	case <-s.running.Done():
		return errEnded
	}
	err := s.room.take(ctx)
	if err != nil {
		<-s.slots
	}
	return err
}

func (s *Store) freeSlot() {
	s.room.give()
	<-s.slots
}

// openPack returns the open pack of a lane, or opens one.
func (s *Store) openPack(ctx context.Context, l *lane) (*batch, error) {
	s.mu.Lock()
	b := l.open
	s.mu.Unlock()
	if b != nil {
		return b, nil
	}
	if err := s.takeSlot(ctx); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if l.open != nil { // another Put was faster
		s.freeSlot()
		return l.open, nil
	}
	l.open = newBatch()
	l.open.lane = l
	s.queue <- l.open // never blocks: it has room for every slot
	return l.open, nil
}

var errEnded = fmt.Errorf("pack: store is closed: %w", storage.ErrUnavailable)

// add adds as many blobs to b as fit, if b is still open, and closes it when it is full. It adds them all at once, so
// that the linger time cannot end between the blobs of one Put.
func (s *Store) add(b *batch, entries []Entry, blobs []storage.Blob) (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if b.lane.open != b {
		return 0
	}
	b.reserve(min(storage.SizeOf(blobs), max(s.cfg.Target-b.Size(), 0)), len(blobs))
	wasAmple := b.Len() > 0 && s.isAmple(b)
	for n = range entries {
		e, data := entries[n], blobs[n].Data
		fits := b.Len() != s.cfg.MaxEntries && b.children+len(e.Children) <= s.cfg.MaxChildren && b.Size()+len(data) <= s.cfg.Target
		if !fits && b.Len() > 0 { // an empty pack takes any blob
			b.lane.open = nil
			close(b.full)
			return n
		}
		b.Add(e, data)
	}
	if !wasAmple && s.isAmple(b) {
		close(b.ample)
	}
	return len(entries)
}

// wait returns once batches are indexed, and the caller's blobs with them.
func (s *Store) wait(ctx context.Context, batches []*batch, blobs []storage.Blob) error {
	for _, b := range batches {
		select {
		case <-b.done:
			if b.err != nil {
				return b.err
			}
			for i := range blobs {
				if b.refused[blobs[i].Ref] {
					return fmt.Errorf("node %s references a blob that was garbage collected: %w", blobs[i].Ref, storage.ErrInvalid)
				}
			}
		case <-ctx.Done():
			return ctx.Err()
		case <-s.running.Done():
			return errEnded
		}
	}
	return nil
}

// fact is what is known about a blob that a manifest node may reference.
type fact struct {
	kind  storage.Kind
	sum   int64
	level int // of a node; -1 not known
}

// check verifies blobs and makes their entries.
func (s *Store) check(ctx context.Context, owner Owner, blobs []storage.Blob) ([]Entry, error) {
	entries := make([]Entry, len(blobs))
	known := make(map[storage.Ref]fact, len(blobs))
	var scratch []byte
	for i, b := range blobs {
		raw, err := s.deps.Hasher.Verify(b, scratch)
		if err != nil {
			return nil, fmt.Errorf("%v: %w", err, storage.ErrInvalid)
		}
		if b.Form != storage.Raw {
			scratch = raw
		}
		e := Entry{Ref: b.Ref, Kind: b.Kind, Form: b.Form, Owner: owner}
		f := fact{kind: b.Kind}
		if b.Kind == storage.Node {
			sum, err := manifest.Summarize(raw)
			if err != nil {
				return nil, fmt.Errorf("%v: %w", err, storage.ErrInvalid)
			}
			n, _ := manifest.Decode(raw) // Summarize did
			if err := s.checkNode(ctx, n, sum.Children, known); err != nil {
				return nil, err
			}
			f.sum, f.level = sum.Sum, sum.Level
			e.Sum, e.Children = uint64(sum.Sum), sum.Children
		}
		known[b.Ref] = f
		entries[i] = e
	}
	return entries, nil
}

// checkNode checks a manifest node's items against the earlier blobs and the index.
func (s *Store) checkNode(ctx context.Context, n manifest.Node, children []storage.Ref, known map[storage.Ref]fact) error {
	var ask []storage.Ref
	for _, r := range children {
		if _, ok := known[r]; !ok {
			ask = append(ask, r)
		}
	}
	found, err := s.deps.Index.Locate(ctx, ask, nil)
	if err != nil {
		return err
	}
	for i, l := range found {
		if l.Key == "" {
			return fmt.Errorf("child %s is not stored: %w", ask[i], storage.ErrInvalid)
		}
		known[ask[i]] = fact{l.Kind, int64(l.Sum), -1}
	}
	for i := range n.Len() {
		it := n.Item(i)
		f, fits := known[it.Ref], false
		switch {
		case it.Ref.IsZero():
			continue
		case n.Level() == 0:
			fits = f.kind == storage.Chunk
		default:
			fits = f.kind == storage.Node && f.sum == it.Len && (f.level < 0 || f.level == n.Level()-1)
		}
		if !fits {
			return fmt.Errorf("child %s does not match its parent: %w", it.Ref, storage.ErrInvalid)
		}
	}
	return nil
}

// try retries f while it returns ErrUnavailable.
func (s *Store) try(ctx context.Context, f func() error) error {
	backoff := retry.Backoff{First: s.cfg.Backoff, Max: math.MaxInt64} // Attempts is the limit
	var pause time.Duration
	for n := 1; ; n++ {
		err := f()
		if !errors.Is(err, storage.ErrUnavailable) || n == s.cfg.Attempts {
			return err
		}
		if !backoff.Wait(ctx, &pause) {
			return err
		}
	}
}

// crockford is the alphabet of ULIDs.
var crockford = base32.NewEncoding("0123456789ABCDEFGHJKMNPQRSTVWXYZ").WithPadding(base32.NoPadding)

// key returns a new, unique key: <namespace>/<2 hex>/<ULID>-<writer>.
func (s *Store) key(writer string) (string, error) {
	var id [16]byte
	ms := uint64(s.deps.Wall().UnixMilli())
	for i := range 6 {
		id[i] = byte(ms >> (40 - 8*i))
	}
	s.randMu.Lock()
	_, err := io.ReadFull(s.deps.Rand, id[6:])
	s.randMu.Unlock()
	if err != nil {
		return "", fmt.Errorf("pack: random bytes for a key: %w", err)
	}
	return fmt.Sprintf("%s/%02x/%s-%s", s.cfg.Namespace, id[15], ulid(id), writer), nil
}

var keyForm = regexp.MustCompile(`/[0-9a-f]{2}/[0-9A-Z]{26}-\w+$`)

// IsKey reports whether a key has the form that those of packs have.
func IsKey(key string) bool { return keyForm.MatchString(key) }

// ulid writes 128 bits as 26 characters of five: two zero bits come first.
func ulid(id [16]byte) string {
	var shifted [17]byte // two zero bits, the id, six zero bits
	for i, b := range id {
		shifted[i] |= b >> 2
		shifted[i+1] = b << 6
	}
	return crockford.EncodeToString(shifted[:])[:26]
}
