// Package format reads the indexes of container files, so that a member can be fetched whole as soon as a reader
// touches it. The files are users' data: every length is checked, and an index that is too large is refused.
package format

import (
	"archive/zip"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/prefetch"
)

// Limits of an index.
const (
	MaxIndex   = 8 << 20 // bytes
	MaxMembers = 1 << 15
)

var errMalformed = errors.New("malformed index")

// Member is a part of a container that is read as a whole: an array, a tensor or a column chunk.
type Member struct {
	Off, Len int64
	// Column is the column's number from 1 in a table, and 0 elsewhere.
	Column int
	// Tensor is the member's place from 1 in the order in which a model is likely to be loaded, and 0 outside models.
	Tensor int
}

// Indexed reports whether Parse knows a kind of file.
func Indexed(kind prefetch.Kind) bool {
	return kind == prefetch.Zip || kind == prefetch.Parquet || kind == prefetch.Safetensors
}

// IndexAtEnd reports whether a kind of file has its index at the end, which its readers therefore take first.
func IndexAtEnd(kind prefetch.Kind) bool { return kind == prefetch.Zip || kind == prefetch.Parquet }

// Recognise returns the kind of container that a file's first bytes show, or NoSuffix.
func Recognise(r io.ReaderAt, size int64) prefetch.Kind {
	head, err := readIndex(r, size, 0, 10)
	switch {
	case err != nil:
	case string(head[:4]) == "PK\x03\x04":
		return prefetch.Zip
	case string(head[:4]) == "PAR1":
		return prefetch.Parquet
	case string(head[8:]) == `{"` && binary.LittleEndian.Uint64(head) <= uint64(min(size, MaxIndex)):
		return prefetch.Safetensors
	}
	return prefetch.NoSuffix
}

// Parse returns the members of a file in the order of their offsets.
func Parse(kind prefetch.Kind, r io.ReaderAt, size int64) (members []Member, err error) {
	switch kind {
	case prefetch.Zip:
		members, err = parseZip(r, size)
	case prefetch.Parquet:
		members, err = parseParquet(r, size)
	case prefetch.Safetensors:
		members, err = parseSafetensors(r, size)
	}
	if err != nil {
		return nil, err
	}
	if len(members) > MaxMembers {
		return nil, fmt.Errorf("%d members, more than the limit of %d", len(members), MaxMembers)
	}
	if slices.ContainsFunc(members, func(m Member) bool { return m.Off < 0 || m.Len < 0 || m.Off > size-m.Len }) {
		return nil, errMalformed
	}
	slices.SortFunc(members, func(a, b Member) int { return cmp.Or(cmp.Compare(a.Off, b.Off), cmp.Compare(a.Len, b.Len)) })
	return members, nil
}

// readIndex reads n bytes at off.
func readIndex(r io.ReaderAt, size, off, n int64) ([]byte, error) {
	inFile := n >= 0 && off >= 0 && off <= size-n
	if !inFile || n > MaxIndex {
		return nil, errMalformed
	}
	p := make([]byte, n)
	_, err := io.ReadFull(io.NewSectionReader(r, off, n), p)
	return p, err
}

// parseSafetensors reads the JSON header that follows an 8-byte length.
func parseSafetensors(r io.ReaderAt, size int64) ([]Member, error) {
	length, err := readIndex(r, size, 0, 8)
	if err != nil {
		return nil, err
	}
	header, err := readIndex(r, size, 8, int64(binary.LittleEndian.Uint64(length)))
	if err != nil {
		return nil, err
	}
	var tensors map[string]struct {
		Offsets [2]int64 `json:"data_offsets"`
	}
	if err := json.Unmarshal(header, &tensors); err != nil {
		return nil, err
	}
	var members []Member
	for _, name := range slices.SortedFunc(maps.Keys(tensors), compareLayers) {
		if at := tensors[name].Offsets; at[0] >= 0 && at[1] > at[0] {
			members = append(members, Member{Off: 8 + int64(len(header)) + at[0], Len: at[1] - at[0], Tensor: len(members) + 1})
		}
	}
	return members, nil
}

// compareLayers compares names so that a number in one comes before a longer number at that place in the other.
func compareLayers(a, b string) int {
	same := 0
	for same < min(len(a), len(b)) && a[same] == b[same] {
		same++
	}
	digits := func(s string) int { return len(s) - len(strings.TrimLeft(s, "0123456789")) }
	return cmp.Or(cmp.Compare(digits(a[same:]), digits(b[same:])), cmp.Compare(a, b))
}

// zipSource gives archive/zip the central directory, up to the limit. Once that is read, it only notes where
// the library looks for a member's local header, because reading each would cost a round trip.
type zipSource struct {
	r       io.ReaderAt
	left    int64 // how many more bytes of the directory may be read
	probing bool  // the directory has been read
	probed  int64 // the offset of the last read since then
}

func (z *zipSource) ReadAt(p []byte, off int64) (int, error) {
	if z.probing {
		z.probed = off
		return 0, io.EOF
	}
	z.left -= int64(len(p))
	if z.left < 0 {
		return 0, errMalformed
	}
	return z.r.ReadAt(p, off)
}

// parseZip also reads NumPy's npz and PyTorch's checkpoints, which are zip files.
func parseZip(r io.ReaderAt, size int64) ([]Member, error) {
	src := &zipSource{r: r, left: MaxIndex}
	archive, err := zip.NewReader(src, size)
	if err != nil && !errors.Is(err, zip.ErrInsecurePath) {
		return nil, err
	}
	src.probing = true
	var members []Member
	checkpoint := len(archive.File) > 0 && strings.HasSuffix(archive.File[0].Name, "/data.pkl")
	for i, f := range archive.File {
		f.DataOffset()    // fails, and leaves the header's offset in src
		const header = 30 // the fixed part of a local header
		n := header + int64(len(f.Name)+len(f.Extra)) + int64(min(f.CompressedSize64, uint64(size)))
		members = append(members, Member{Off: src.probed, Len: min(n, size-src.probed)})
		if checkpoint && strings.Contains(f.Name, "/data/") {
			members[i].Tensor = i
		}
	}
	return members, nil
}

// Tensors returns the members that are tensors, in the order of loading.
func Tensors(members []Member) []Member {
	tensors := slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return m.Tensor == 0 })
	slices.SortFunc(tensors, func(a, b Member) int { return cmp.Compare(a.Tensor, b.Tensor) })
	return tensors
}
