package train

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/testbed"
	"github.com/spokefs/spokefs/e2e/harness"
)

// coldFile is a file that the spoke had not cached when it was opened and mapped.
type coldFile struct {
	*os.File
	mapped, want []byte
}

func (s *smallCache) openCold(name string, size int) *coldFile {
	f := &coldFile{want: make([]byte, size)}
	rand.NewChaCha8([32]byte([]byte(fmt.Sprintf("%32s", name)))).Read(f.want)
	s.must(s.hub.Admin.Write(s.Context(), testbed.Portal, name, bytes.NewReader(f.want)))
	var err error
	f.File, err = os.Open(filepath.Join(s.spoke.Address, name))
	s.must(err)
	f.mapped, err = unix.Mmap(int(f.Fd()), 0, size, unix.PROT_READ, unix.MAP_SHARED)
	s.must(err)
	s.Cleanup(func() { s.must(errors.Join(unix.Munmap(f.mapped), f.Close())) })
	return f
}

// inKernel reports whether the kernel has the page at an offset.
func (f *coldFile) inKernel(off int) bool {
	var state byte
	page := &f.mapped[off-off%os.Getpagesize()]
	unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(page)), 1, uintptr(unsafe.Pointer(&state)))
	return state&1 != 0
}

// scan reads the file in steps of the given size, or through its map for 0. It calls after with the offset of each step.
func (f *coldFile) scan(step int, after func(off int)) error {
	var from io.ReaderAt = f
	if step == 0 {
		from, step = bytes.NewReader(f.mapped), 4<<10
	}
	buf := make([]byte, step)
	for off := 0; off < len(f.want); off += step {
		n, err := from.ReadAt(buf, int64(off))
		if !bytes.Equal(buf[:n], f.want[off:min(off+step, len(f.want))]) {
			return fmt.Errorf("%s has wrong bytes at %d: %v", f.Name(), off, err)
		}
		after(off)
	}
	return nil
}

func TestScanWithANarrowWindowIsReadAhead(t *testing.T) {
	harness.Root(t)
	s := newSmallCache(t)
	for _, step := range []int{0, 8 << 10, 32 << 10} {
		const size, lead = 20<<20 + 123, 768 << 10
		f := s.openCold(fmt.Sprint(step, ".arrow"), size)
		steps, ahead := 0, 0
		s.must(f.scan(step, func(off int) {
			if steps++; off+lead < size && f.inKernel(off+lead) {
				ahead++
			}
		}))
		if ahead < steps/4 {
			t.Errorf("steps of %d bytes: the kernel was %d bytes ahead in only %d of %d", step, lead, ahead, steps)
		}
	}
}

// keepScanning scans the file from the spoke again and again. It returns after the first pass, with a function that ends the scans.
func (f *coldFile) keepScanning() (stop func()) {
	var stopped atomic.Bool
	var scanner sync.WaitGroup
	passed := make(chan struct{})
	pass := sync.OnceFunc(func() { close(passed) })
	scanner.Go(func() {
		buf := make([]byte, 8<<10)
		for off := int64(0); !stopped.Load(); off += int64(len(buf)) {
			if _, err := f.ReadAt(buf, off); err != nil {
				unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
				off = 0
				pass()
			}
		}
	})
	<-passed
	return func() {
		stopped.Store(true)
		scanner.Wait()
	}
}

func TestScansLeaveNoOldPages(t *testing.T) {
	harness.Root(t)
	s := newSmallCache(t)
	other, err := s.hub.StartSpoke(t.Context(), testbed.SpokeConfig{Protocol: "fuse"})
	s.must(err)
	t.Cleanup(func() { s.must(other.Stop()) })
	const size = 16 << 20
	open := func(spoke *testbed.Spoke, name string) *os.File {
		w, err := os.OpenFile(filepath.Join(spoke.Address, name), os.O_RDWR, 0)
		s.must(err)
		t.Cleanup(func() { s.must(w.Close()) })
		return w
	}
	punch := func(w *os.File) error {
		return unix.Fallocate(int(w.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, 0, size)
	}
	for name, zero := range map[string]func(name string) error{
		"here.arrow":      func(name string) error { return punch(open(s.spoke, name)) },
		"elsewhere.arrow": func(name string) error { return punch(open(other, name)) },
		"truncated.arrow": func(name string) error {
			path := filepath.Join(s.spoke.Address, name)
			return errors.Join(os.Truncate(path, 0), os.Truncate(path, size))
		},
	} {
		f := s.openCold(name, size)
		stop := f.keepScanning()
		err := zero(name)
		stop()
		clear(f.want)
		s.must(errors.Join(err, f.scan(0, func(int) {})))
	}

	// Unlike a map, a read shows another site's change at once, even while the scans go on.
	f := s.openCold("read.arrow", size)
	stop := f.keepScanning()
	clear(f.want)
	err = errors.Join(punch(open(other, "read.arrow")), f.scan(1<<20, func(int) {}))
	stop()
	s.must(err)

	// A store would overwrite the pages of a shared map that have not been written back.
	f = s.openCold("mapped.arrow", size)
	shared, err := unix.Mmap(int(open(s.spoke, "mapped.arrow").Fd()), 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	s.must(err)
	defer unix.Munmap(shared)
	for off := size / 2; off < size; off += 1 << 20 {
		shared[off]++
		f.want[off]++
	}
	s.must(f.scan(0, func(int) {}))
}
