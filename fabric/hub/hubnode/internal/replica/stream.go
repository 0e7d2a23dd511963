package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spokefs/spokefs/fabric/hub/consensus"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/backup"
)

const (
	logPrefix = "log/"
	// maxSegment bounds a segment, in bytes. A shipper stays far below it.
	maxSegment = 64 << 20
)

// Stream is one group's bases and segments.
type Stream struct{ bucket storage.Bucket }

func segmentKey(number uint64) string { return fmt.Sprintf("%s%020d", logPrefix, number) }

// Head returns the newest header, which is zero if the stream is empty.
func (s Stream) Head(ctx context.Context) (Header, error) {
	_, last, err := s.span(ctx, 0)
	if err != nil || last == 0 {
		return Header{}, err
	}
	seg, err := s.read(ctx, last)
	return seg.Header, err
}

// Newest returns the last entry of the log that the stream's readable segments may have, or zero.
func (s Stream) Newest(ctx context.Context) (consensus.EntryID, error) {
	first, last, err := s.span(ctx, 0)
	for number := last; number >= max(first, 1); number-- {
		seg, err := s.read(ctx, number)
		switch {
		case IsDamage(err):
		case seg.Ahead.Index > seg.Last.Index:
			return seg.Ahead, nil
		default:
			return seg.Last, err
		}
	}
	return consensus.EntryID{}, err
}

// span returns the lowest and the highest number of the segments from some number on, or zeros.
func (s Stream) span(ctx context.Context, from uint64) (first, last uint64, _ error) {
	for o, err := range s.bucket.List(ctx, logPrefix, segmentKey(max(from, 1)-1)) {
		if err != nil {
			return 0, 0, err
		}
		number, err := strconv.ParseUint(strings.TrimPrefix(o.Key, logPrefix), 10, 64)
		if err != nil {
			continue // not ours
		}
		if first == 0 {
			first = number
		}
		last = number
	}
	return first, last, nil
}

// hasSegments reports whether all from first to last exist.
func (s Stream) hasSegments(ctx context.Context, first, last uint64) (bool, error) {
	for o, err := range s.bucket.List(ctx, logPrefix, segmentKey(first-1)) {
		if err != nil {
			return false, err
		}
		if o.Key == segmentKey(first) {
			first++
		}
	}
	return first > last, nil
}

func (s Stream) read(ctx context.Context, number uint64) (seg segment, err error) {
	for range 2 { // the damage may have happened in transit
		var p []byte
		if p, err = readObject(ctx, s.bucket, segmentKey(number), maxSegment); err == nil {
			seg, err = decodeSegment(p)
		}
		if !errors.Is(err, storage.ErrCorrupt) {
			break
		}
	}
	if err != nil {
		return segment{}, fmt.Errorf("segment %d: %w", number, err)
	}
	return seg, nil
}

// append returns ErrExist if another leader has taken the segment's number.
func (s Stream) append(ctx context.Context, seg *segment) error {
	return s.bucket.Put(ctx, segmentKey(seg.Number), seg.encode())
}

// deleteSegments deletes those before a number.
func (s Stream) deleteSegments(ctx context.Context, before uint64) error {
	keys, err := keysOf(ctx, s.bucket, logPrefix)
	if err != nil {
		return err
	}
	n, _ := slices.BinarySearch(keys, segmentKey(before))
	return deleteKeys(ctx, s.bucket, keys[:n])
}

// prune deletes what neither of two bases needs. The older one stays for a standby that is still reading it.
func (s Stream) prune(ctx context.Context, older, newer Base) error {
	names, err := backup.List(ctx, s.bucket)
	if err != nil {
		return err
	}
	earlier, _ := slices.BinarySearch(names, min(older.Name, newer.Name)) // their leaders' clocks may differ
	_, err = backup.Prune(ctx, s.bucket, len(names)-earlier)
	return cmp.Or(err, s.deleteSegments(ctx, older.Next))
}
