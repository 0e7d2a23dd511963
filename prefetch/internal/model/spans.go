package model

import "github.com/spokefs/spokefs/prefetch/internal/extent"

// Processes and threads that read one container share the kernel's cache, so each asks only for the pages that the others have
// not. Their requests make sense only as a whole. A span is the bytes in a row that any of them has read.

// maxSpans bounds the spans of one file. Beyond it, the whole file counts as read.
const maxSpans = 1 << 12

// noteRead adds a read to the spans, and returns the span that has it.
func (l *layout) noteRead(off, length int64) extent.Range {
	if len(l.spans) >= maxSpans {
		l.spans = extent.Set{{Len: l.size}}
	}
	l.spans.Add(extent.Range{Off: off, Len: length})
	return l.spans.At(off)
}

func (l *layout) bytesRead() (read int64) {
	for _, span := range l.spans {
		read += span.Len
	}
	return read
}
