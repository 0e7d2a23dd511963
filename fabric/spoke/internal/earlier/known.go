package earlier

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
	"sync"

	"github.com/spokefs/spokefs/storage"
)

const (
	// maxKnown is how many files a Known has, at about 100 bytes each.
	maxKnown = 1 << 17
	// maxOfOneKind bounds the files of about one size, and those that were written here: several versions of a model with hundreds
	// of shards.
	maxOfOneKind = 1024
)

// Known has large files by their sizes, so the files of a data set displace no model of another size. A file stays after its removal,
// because its chunks outlive it in the cache and in the bucket. The zero value is ready for use, and calls may overlap.
type Known struct {
	mu      sync.Mutex
	bySize  map[int64][]entry // by classOf; oldest first
	written []File            // oldest first
	count   int
	last    uint64 // the newest entry's number
}

type entry struct {
	File
	number  uint64
	written bool
}

func classOf(size int64) int64 { return size / maxShift }

// Add makes a file the newest. One that has once been added as written stays so.
func (k *Known) Add(f File, written bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	written = k.removeLocked(f) || written
	if k.bySize == nil {
		k.bySize = map[int64][]entry{}
	}
	if same := k.bySize[classOf(f.Size)]; len(same) == maxOfOneKind {
		k.removeLocked(same[0].File)
	}
	if k.count == maxKnown {
		for _, e := range k.sinceLocked(0)[:maxKnown/8] {
			k.removeLocked(e.File)
		}
	}
	k.count++
	k.last++
	k.bySize[classOf(f.Size)] = append(k.bySize[classOf(f.Size)], entry{f, k.last, written})
	if written {
		k.written = append(k.written[max(0, len(k.written)+1-maxOfOneKind):], f)
	}
}

// Remove forgets a file, if it is known.
func (k *Known) Remove(f File) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.removeLocked(f)
}

func (k *Known) removeLocked(f File) (wasWritten bool) {
	class := classOf(f.Size)
	at := slices.IndexFunc(k.bySize[class], func(e entry) bool { return e.File == f })
	if at < 0 {
		return false
	}
	if wasWritten = k.bySize[class][at].written; wasWritten {
		k.written = slices.DeleteFunc(k.written, func(other File) bool { return other == f })
	}
	if k.bySize[class] = slices.Delete(k.bySize[class], at, at+1); len(k.bySize[class]) == 0 {
		delete(k.bySize, class)
	}
	k.count--
	return wasWritten
}

func byNumber(a, b entry) int { return cmp.Compare(a.number, b.number) }

// sinceLocked returns the entries after some number, oldest first.
func (k *Known) sinceLocked(number uint64) (all []entry) {
	for _, same := range k.bySize { // order does not matter
		at, _ := slices.BinarySearchFunc(same, entry{number: number + 1}, byNumber)
		all = append(all, same[at:]...)
	}
	slices.SortFunc(all, byNumber)
	return all
}

// About returns the files of about a size, newest first.
func (k *Known) About(size int64) (files []File) {
	k.mu.Lock()
	defer k.mu.Unlock()
	near := slices.Concat(k.bySize[classOf(size)-1], k.bySize[classOf(size)], k.bySize[classOf(size)+1])
	slices.SortFunc(near, byNumber)
	for _, e := range slices.Backward(near) {
		if e.HasAboutSize(size) && len(files) < maxOfOneKind {
			files = append(files, e.File)
		}
	}
	return files
}

// Written returns the last files that were written here, oldest first.
func (k *Known) Written() []File {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.written)
}

// Last returns a number that grows with each Add, and how many files there are.
func (k *Known) Last() (number uint64, files int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.last, k.count
}

// The encoding is in docs/internals/formats/versions.md.
const (
	formatVersion = 1
	entryLen      = storage.RefLen + 8 + 1
)

// EncodeSince returns the files that were added after some number of Last, and the number for the next call.
func (k *Known) EncodeSince(number uint64) (_ []byte, last uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if number == k.last {
		return encode(nil), k.last
	}
	return encode(k.sinceLocked(number)), k.last
}

// EncodeAbout returns the files of About.
func (k *Known) EncodeAbout(size int64) []byte {
	var all []entry
	for _, f := range slices.Backward(k.About(size)) {
		all = append(all, entry{File: f})
	}
	return encode(all)
}

func encode(all []entry) []byte {
	p := append(make([]byte, 0, 1+len(all)*entryLen), formatVersion)
	for _, e := range all {
		p = append(binary.LittleEndian.AppendUint64(e.Root.Append(p), uint64(e.Size)), 0)
		if e.written {
			p[len(p)-1] = 1
		}
	}
	return p
}

var errMalformed = errors.New("the list of earlier versions is damaged, or from a later release")

// AddEncoded adds the files of an encoding. After an error it may have added some.
func (k *Known) AddEncoded(p []byte) error {
	if len(p)%entryLen != 1 || p[0] != formatVersion {
		return errMalformed
	}
	for e := range slices.Chunk(p[1:], entryLen) {
		root, ok := storage.DecodeRef(e)
		size := int64(binary.LittleEndian.Uint64(e[storage.RefLen:]))
		if !ok || root.IsZero() || root.External() || root.Len > storage.MaxRaw || size < MinSize {
			return errMalformed
		}
		k.Add(File{root, size}, e[entryLen-1] == 1)
	}
	return nil
}
