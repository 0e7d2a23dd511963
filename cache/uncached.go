package cache

import "github.com/spokefs/spokefs/storage/disk"

// The kernel keeps what a mount reads in the mount's page cache. Reading the segment past its own page cache then saves
// as much memory, and the time to allocate it. The price is the kernel's read-ahead.

const (
	// largePiece is the size from which a read of the disk is fast without read-ahead.
	largePiece = 256 << 10
	// minWholeFile is the size from which a file gains little from being read together with its neighbours.
	minWholeFile = 32 << 10
)

// needsNoReadAhead reports whether a read lies on the disk in large pieces, or takes whole chunks, as that of a whole
// file does.
func needsNoReadAhead(hits []hit) bool {
	var bytes, chunkBytes, pieces int64
	for i := range hits {
		bytes += hits[i].Len - hits[i].Off // what lies between a head and its span is read in vain
		chunkBytes += int64(hits[i].Ref.Len)
	}
	for rest := hits; len(rest) > 0; rest = rest[adjacent(rest):] {
		pieces++
	}
	return bytes >= pieces*largePiece || bytes == chunkBytes && bytes >= pieces*minWholeFile
}

// readUncached is readAround past the page cache, and reports whether it has filled the buffers.
func readUncached(f disk.File, at, gap int64, buffers [][]byte) bool {
	n := int(gap)
	for _, p := range buffers {
		n += len(p)
	}
	return disk.ReadUncached(f, at, n, func(data []byte) {
		data = data[copy(buffers[0], data)+int(gap):]
		for _, p := range buffers[1:] {
			data = data[copy(p, data):]
		}
	})
}
