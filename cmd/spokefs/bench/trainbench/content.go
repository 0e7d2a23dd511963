package trainbench

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"sort"

	"github.com/zeebo/xxh3"
)

// File is one file of a data set. Its content is a function of its path and the offset, so any
// range can be checked without a stored copy: incompressible noise, overlaid with the headers of its
// container format.
type File struct {
	Path string // relative to the data set's root, with slashes
	Size int64

	key     uint64
	headers []header // sorted by offset
	ends    []int64  // streamed formats: the offset at which each sample ends
}

type header struct {
	off  int64
	data []byte
}

func newFile(path string, size int64) *File {
	return &File{Path: path, Size: size, key: xxh3.HashString(path)}
}

// Reader returns the file's content.
func (f *File) Reader() *io.SectionReader { return io.NewSectionReader(content{f}, 0, f.Size) }

type content struct{ file *File }

func (c content) ReadAt(p []byte, off int64) (int, error) {
	c.file.fill(p, off)
	return len(p), nil
}

// noise returns the i-th 8 bytes of the file (SplitMix64).
func (f *File) noise(i int64) uint64 {
	z := f.key + uint64(i)*0x9e3779b97f4a7c15
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// fill writes the content at off into p.
func (f *File) fill(p []byte, off int64) {
	var word [8]byte
	i := off / 8
	binary.LittleEndian.PutUint64(word[:], f.noise(i))
	rest := p[copy(p, word[off%8:]):]
	for i++; len(rest) >= 8; i, rest = i+1, rest[8:] {
		binary.LittleEndian.PutUint64(rest, f.noise(i))
	}
	binary.LittleEndian.PutUint64(word[:], f.noise(i))
	copy(rest, word[:])

	first := sort.Search(len(f.headers), func(i int) bool { return f.headers[i].off+int64(len(f.headers[i].data)) > off })
	for _, h := range f.headers[first:] {
		if h.off >= off+int64(len(p)) {
			break
		}
		copy(p[max(0, h.off-off):], h.data[max(0, off-h.off):])
	}
}

// verify checks that p is the content at off.
func (f *File) verify(p []byte, off int64) error {
	var buf [8 << 10]byte
	for len(p) > 0 {
		want := buf[:min(len(p), len(buf))]
		f.fill(want, off)
		if !bytes.Equal(p[:len(want)], want) {
			return fmt.Errorf("%s: wrong content within %d bytes of offset %d", f.Path, len(want), off)
		}
		p, off = p[len(want):], off+int64(len(want))
	}
	return nil
}

func (f *File) appendHeader(data []byte) {
	f.headers = append(f.headers, header{f.Size, bytes.Clone(data)})
	f.Size += int64(len(data))
}

func (f *File) appendRecord(size int64) {
	f.Size += size
	f.ends = append(f.ends, f.Size)
}

const tarBlock = 512

func (f *File) appendTarMember(size int64) error {
	var b bytes.Buffer
	h := &tar.Header{Name: fmt.Sprintf("%06d.jpg", len(f.ends)), Size: size, Mode: 0o644, Format: tar.FormatUSTAR}
	if err := tar.NewWriter(&b).WriteHeader(h); err != nil {
		return err
	}
	f.appendHeader(b.Bytes())
	f.appendRecord((size + tarBlock - 1) / tarBlock * tarBlock)
	return nil
}

// makeZip turns an empty file into a zip archive with one stored member.
func (f *File) makeZip(size int64) error {
	const name, localHeader = "x.npy", 30
	payload := func() io.Reader { return io.NewSectionReader(content{f}, localHeader+int64(len(name)), size) }
	sum := crc32.NewIEEE()
	if _, err := io.Copy(sum, payload()); err != nil {
		return err
	}
	out := &zipFraming{}
	w := zip.NewWriter(out)
	member, err := w.CreateRaw(&zip.FileHeader{Name: name, CRC32: sum.Sum32(),
		CompressedSize64: uint64(size), UncompressedSize64: uint64(size)})
	if err != nil {
		return err
	}
	if err := w.Flush(); err != nil {
		return err
	}
	f.appendHeader(out.kept)
	f.Size += size
	out.kept, out.skip = nil, size
	if _, err := io.Copy(member, payload()); err != nil {
		return err
	}
	if err := w.Close(); err != nil {
		return err
	}
	f.appendHeader(out.kept)
	return nil
}

// zipFraming keeps what a zip writer emits, except for the next skip bytes.
type zipFraming struct {
	kept []byte
	skip int64
}

func (z *zipFraming) Write(p []byte) (int, error) {
	n := min(z.skip, int64(len(p)))
	z.skip -= n
	z.kept = append(z.kept, p[n:]...)
	return len(p), nil
}
