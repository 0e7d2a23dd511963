package direct

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/spokefs/spokefs/storage"
)

const (
	// MaxRefs limits the blobs of one request for URLs, so that the reply fits a message even with a URL for each.
	MaxRefs = 256
	// maxRange limits the bytes of a range that has several blobs. A step of read-ahead fits, and a larger fetch uses
	// several connections.
	maxRange = 6 << 20
)

// RangeHeader returns the value of the Range header for n bytes at off.
func RangeHeader(off, n int64) string { return fmt.Sprintf("bytes=%d-%d", off, off+n-1) }

// Blob is one blob of a Range.
type Blob struct {
	Index int          `json:"index"` // among the refs of the request
	Kind  storage.Kind `json:"kind"`
	Form  storage.Form `json:"form"`
	Len   uint32       `json:"len"` // of its stored bytes
}

// Range is blobs that follow each other in a pack without a gap.
type Range struct {
	Pack  string `json:"-"`   // its key, which only the hub needs
	Off   int64  `json:"off"` // of the first blob in the pack
	Blobs []Blob `json:"blobs"`

	// GetOff and GetLen are the bytes of the object to ask for. In an encrypted bucket they are whole segments.
	GetOff int64  `json:"get_off"`
	GetLen int64  `json:"get_len"`
	URL    URL    `json:"url"`
	Key    []byte `json:"key,omitempty"` // decrypts this object and no other
}

// Len returns the stored bytes of the range's blobs.
func (r *Range) Len() (n int64) {
	for _, b := range r.Blobs {
		n += int64(b.Len)
	}
	return n
}

// Place is where a wanted blob is stored.
type Place struct {
	Blob
	Pack string
	Off  int64
}

// Group returns the ranges that cover places and no other byte, in the order in which their blobs were asked for. The
// ranges have no URLs yet.
func Group(places []Place) []Range { return group(places, maxRange) }

func group(places []Place, limit int64) (ranges []Range) {
	places = slices.SortedFunc(slices.Values(places), func(a, b Place) int {
		return cmp.Or(cmp.Compare(a.Pack, b.Pack), cmp.Compare(a.Off, b.Off), cmp.Compare(a.Index, b.Index))
	})
	places = slices.CompactFunc(places, func(a, b Place) bool { return a.Pack == b.Pack && a.Off == b.Off })
	var end int64 // of the last range
	for _, p := range places {
		last := len(ranges) - 1
		if last < 0 || ranges[last].Pack != p.Pack || p.Off != end || end+int64(p.Len)-ranges[last].Off > limit {
			ranges = append(ranges, Range{Pack: p.Pack, Off: p.Off})
			last++
		}
		ranges[last].Blobs = append(ranges[last].Blobs, p.Blob)
		end = p.Off + int64(p.Len)
	}
	slices.SortFunc(ranges, func(a, b Range) int { return cmp.Compare(a.Blobs[0].Index, b.Blobs[0].Index) })
	return ranges
}

// errMalformed is a reply of the hub that does not fit the request.
var errMalformed = errors.New("the hub's list of ranges is malformed")

// check reports whether ranges can answer a request for so many refs. Each ref may occur once.
func check(ranges []Range, refs int) error {
	seen := make([]bool, refs)
	for i := range ranges {
		r := &ranges[i]
		if len(r.Blobs) == 0 || r.Off < 0 || r.GetOff < 0 || r.GetLen < r.Len() {
			return errMalformed
		}
		for _, b := range r.Blobs {
			if b.Index < 0 || b.Index >= refs || seen[b.Index] || b.Len == 0 || b.Len > storage.MaxFrame {
				return errMalformed
			}
			seen[b.Index] = true
		}
	}
	return nil
}

// The least raw bytes of a fetch that is read directly. Asking for URLs costs a round trip, which matters more if a
// client waits.
const (
	minAhead  = 64 << 10
	minDemand = 256 << 10
)

// bulkRefs returns those of refs that are worth reading directly. Imported content is not in the hub's bucket, and the
// class Scrub asks the hub to verify.
func bulkRefs(c storage.Class, refs []storage.Ref) []storage.Ref {
	var least, size int64
	switch c {
	case storage.Demand:
		least = minDemand
	case storage.ReadAhead, storage.Prefetch:
		least = minAhead
	default:
		return nil
	}
	refs = slices.DeleteFunc(slices.Clone(refs), storage.Ref.External)
	for _, r := range refs {
		size += int64(r.Len)
	}
	if size < least {
		return nil
	}
	return refs
}
