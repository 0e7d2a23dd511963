package replica

import "time"

// A width says how many times copyMemory, copiers and segmentPackBytes a shipper uses. It follows the speed of the copy: on
// a slow link, more objects at once would only delay each of them, and the next segment.

const (
	maxWidth = 16
	// A full segment that is copied within quickSegment doubles the width, and one beyond slowSegment halves it.
	quickSegment, slowSegment = 4 * time.Second, 10 * time.Second
)

// widest returns the width that takes 1/128 of a machine's memory, which may be given as 0.
func widest(machine int64) int64 { return min(max(machine/128/copyMemory, 1), maxWidth) }

// nextWidth returns the width after a segment's packs have been copied.
func nextWidth(width, most int64, full bool, took time.Duration) int64 {
	switch {
	case took > slowSegment:
		return max(width/2, 1)
	case full && took < quickSegment:
		return min(2*width, most)
	}
	return width
}
