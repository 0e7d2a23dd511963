package disk

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"path"
	"slices"
	"sync"
)

// sharedFile is what the handles of an encrypted file share.
type sharedFile struct {
	fs  *encryptedFS
	dir Dir // in the clear

	// encryptedFS.mu guards these.
	path     string
	handles  int
	unlinked bool

	// mu is held for reading during I/O, and for writing to replace the fields below. It is taken before encryptedFS.mu.
	mu     sync.RWMutex
	file   File
	stream *keyStream  // nil while the file is empty
	used   *usedRanges // of stream; nil if an earlier process has begun it, since that may have written anywhere
	failed error       // a rewrite may not be durable, and so nothing after it is
}

// usedRanges is the part of a key stream that may have reached the disk.
type usedRanges struct {
	mu     sync.Mutex
	ranges [][2]int64 // from and to; sorted, and with gaps between them
}

// take marks a range as used, or reports false if a part of it was.
func (u *usedRanges) take(from, to int64) bool {
	if u == nil {
		return false
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	i, _ := slices.BinarySearchFunc(u.ranges, from+1, func(r [2]int64, end int64) int { return cmp.Compare(r[1], end) })
	if i < len(u.ranges) && u.ranges[i][0] < to {
		return false
	}
	first, end := i, i
	if i > 0 && u.ranges[i-1][1] == from {
		first, from = i-1, u.ranges[i-1][0]
	}
	if i < len(u.ranges) && u.ranges[i][0] == to {
		end, to = i+1, u.ranges[i][1]
	}
	u.ranges = slices.Replace(u.ranges, first, end, [2]int64{from, to})
	return true
}

// freeFrom reports whether nothing is used from an offset on.
func (u *usedRanges) freeFrom(off int64) bool {
	if u == nil {
		return false
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	return len(u.ranges) == 0 || u.ranges[len(u.ranges)-1][1] <= off
}

// adopt takes the underlying file for the first handle.
func (s *sharedFile) adopt(f File) error {
	stream, err := readHeader(f, s.fs.Key)
	if err != nil && !(s.fs.Disposable && errors.Is(err, ErrNotEncrypted)) {
		return err
	}
	if stream == nil || s.stream == nil || stream.header != s.stream.header {
		s.used = nil
	}
	s.file, s.stream = f, stream
	return nil
}

func (s *sharedFile) size() (int64, error) {
	if s.stream == nil {
		return 0, nil
	}
	n, err := s.file.Size()
	return max(n-dataStart, 0), err
}

// emptyLocked removes the content and the header. That must be durable before another header can be.
func (s *sharedFile) emptyLocked() error {
	n, err := s.file.Size()
	if err == nil && n > 0 {
		err = s.file.Truncate(0)
	}
	if err != nil {
		return err
	}
	if s.stream, s.used = nil, nil; n > 0 && !s.fs.Disposable {
		if err = s.file.Sync(); err != nil {
			s.failed = err
		}
	}
	return err
}

// beginLocked gives an empty file a new key stream.
func (s *sharedFile) beginLocked() error {
	if err := s.emptyLocked(); err != nil {
		return err
	}
	stream := newKeyStream(s.fs.Key)
	if err := stream.writeHeader(s.file, !s.fs.Disposable); err != nil {
		return err
	}
	s.stream, s.used = stream, &usedRanges{}
	return nil
}

// rewriteLocked replaces the file by a copy under a new key stream, with p written at off. Until the copy is complete
// the file is unchanged, so a crash loses nothing that was synced.
func (s *sharedFile) rewriteLocked(p []byte, off, size int64) error {
	s.fs.mu.Lock()
	temporary := path.Base(s.path) + rewriteSuffix
	s.fs.mu.Unlock()
	stream, end := newKeyStream(s.fs.Key), max(size, off+int64(len(p)))
	next, err := copyFile(s.dir, temporary, patched{s: s, p: p, off: off}, nil, stream, end, !s.fs.Disposable)
	if err != nil {
		return err
	}
	s.fs.mu.Lock()
	if s.unlinked {
		s.dir.Remove(temporary) // its directory may be gone too
	} else {
		err = s.dir.Rename(temporary, path.Base(s.path))
	}
	s.fs.mu.Unlock()
	if err != nil {
		return errors.Join(err, next.Close())
	}
	s.file.Close()
	s.file, s.stream, s.used = next, stream, &usedRanges{ranges: [][2]int64{{0, end}}}
	if !s.fs.Disposable {
		s.failed = cmp.Or(s.failed, s.dir.Sync())
	}
	return s.failed
}

// patched reads the content of a file as it is after a write.
type patched struct {
	File // only ReadAt is used
	s    *sharedFile
	p    []byte
	off  int64
}

func (r patched) ReadAt(dst []byte, off int64) (int, error) {
	n, err := r.s.stream.readAt(r.s.file, dst, off)
	if err != nil && err != io.EOF {
		return 0, err
	}
	clear(dst[n:])
	if from, to := max(off, r.off), min(off+int64(len(dst)), r.off+int64(len(r.p))); from < to {
		copy(dst[from-off:], r.p[from-r.off:to-r.off])
	}
	return len(dst), nil
}

// encryptedFile is a handle. It implements File.
type encryptedFile struct {
	s        *sharedFile
	readOnly bool
	closed   bool // sharedFile.mu guards it
}

func (f *encryptedFile) usable(write bool, off int64) error {
	switch {
	case f.closed:
		return fs.ErrClosed
	case write && f.readOnly:
		return fs.ErrPermission
	case off < 0:
		return fs.ErrInvalid
	}
	return nil
}

// ReadAt implements File.
func (f *encryptedFile) ReadAt(p []byte, off int64) (int, error) {
	s := f.s
	s.mu.RLock()
	defer s.mu.RUnlock()
	if err := f.usable(false, off); err != nil || len(p) == 0 {
		return 0, err
	}
	if s.stream == nil {
		return 0, io.EOF
	}
	return s.stream.readAt(s.file, p, off)
}

func (f *encryptedFile) readVectorAt(off int64, buffers [][]byte) error {
	s := f.s
	s.mu.RLock()
	defer s.mu.RUnlock()
	if err := f.usable(false, off); err != nil || s.stream == nil {
		return cmp.Or(err, io.EOF)
	}
	if err := ReadVectorAt(s.file, dataStart+off, buffers...); err != nil {
		return err
	}
	for _, p := range buffers {
		s.stream.decrypt(p, off)
		off += int64(len(p))
	}
	return nil
}

// WriteAt implements File.
func (f *encryptedFile) WriteAt(p []byte, off int64) (int, error) {
	s, end := f.s, off+int64(len(p))
	s.mu.RLock()
	if err := f.usable(true, off); err != nil || len(p) == 0 {
		s.mu.RUnlock()
		return 0, err
	}
	if s.used.take(off, end) {
		defer s.mu.RUnlock()
		return s.stream.writeAt(s.file, p, off)
	}
	s.mu.RUnlock()

	s.mu.Lock()
	defer s.mu.Unlock()
	if f.closed {
		return 0, fs.ErrClosed
	}
	if !s.used.take(off, end) { // another writer may have begun a stream meanwhile
		size, err := s.size()
		if err == nil && size > 0 {
			if err := s.rewriteLocked(p, off, size); err != nil {
				return 0, err
			}
			return len(p), nil
		}
		if err == nil {
			err = s.beginLocked()
		}
		if err != nil {
			return 0, err
		}
		s.used.take(off, end)
	}
	return s.stream.writeAt(s.file, p, off)
}

// WouldRewrite reports whether a write from an offset on would first copy the whole file, because the file is encrypted
// and may have had other bytes there. A caller that can should go on in a new file.
func WouldRewrite(f File, off int64) bool {
	e, ok := f.(*encryptedFile)
	if !ok || off == 0 {
		return false
	}
	e.s.mu.RLock()
	defer e.s.mu.RUnlock()
	return !e.closed && !e.s.used.freeFrom(off)
}

// with runs an operation on the underlying file.
func (f *encryptedFile) with(write bool, op func(s *sharedFile) error) error {
	f.s.mu.RLock()
	defer f.s.mu.RUnlock()
	if err := f.usable(write, 0); err != nil {
		return err
	}
	return op(f.s)
}

// Sync implements File.
func (f *encryptedFile) Sync() error {
	return f.with(false, func(s *sharedFile) error { return cmp.Or(s.failed, s.file.Sync()) })
}

// Size implements File.
func (f *encryptedFile) Size() (n int64, err error) {
	err = f.with(false, func(s *sharedFile) (err error) {
		n, err = s.size()
		return err
	})
	return n, err
}

// Punch implements File.
func (f *encryptedFile) Punch(off, n int64) error {
	return f.with(true, func(s *sharedFile) error { return s.file.Punch(dataStart+max(off, 0), n) })
}

// Truncate implements File.
func (f *encryptedFile) Truncate(size int64) error {
	s := f.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := f.usable(true, size); err != nil {
		return err
	}
	if size == 0 {
		return s.emptyLocked()
	}
	if s.stream == nil {
		if err := s.beginLocked(); err != nil {
			return err
		}
	}
	return s.file.Truncate(dataStart + size)
}

// Fd implements File.
func (f *encryptedFile) Fd() (uintptr, bool) { return 0, false }

// Close implements File.
func (f *encryptedFile) Close() error {
	s := f.s
	s.mu.Lock()
	if f.closed {
		s.mu.Unlock()
		return fs.ErrClosed
	}
	f.closed = true
	s.fs.mu.Lock()
	s.handles--
	file, last := s.file, s.handles == 0
	if last && s.used == nil && !s.unlinked {
		delete(s.fs.files, s.path)
	}
	s.fs.mu.Unlock()
	if s.mu.Unlock(); !last {
		return nil
	}
	return file.Close()
}
