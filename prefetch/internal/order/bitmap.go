package order

import "math/bits"

// bitmap is a set of small numbers.
type bitmap []uint64

func newBitmap(n int) bitmap { return make(bitmap, (n+63)/64) }

func (b bitmap) set(i int32) { b[i>>6] |= 1 << (i & 63) }

func (b bitmap) has(i int32) bool { return int(i>>6) < len(b) && b[i>>6]>>(i&63)&1 != 0 }

func (b bitmap) count() (n int) {
	for _, word := range b {
		n += bits.OnesCount64(word)
	}
	return n
}

func bitmapOf(files []int32) bitmap {
	var last int32
	for _, file := range files {
		last = max(last, file)
	}
	b := newBitmap(int(last) + 1)
	for _, file := range files {
		b.set(file)
	}
	return b
}

// placesOf returns where some files are in an index.
func placesOf(files, index []int32) bitmap {
	wanted, places := bitmapOf(files), newBitmap(len(index))
	for place, file := range index {
		if wanted.has(file) {
			places.set(int32(place))
		}
	}
	return places
}
