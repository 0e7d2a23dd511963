package conform

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/e2e/harness"
	sites "github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/protocols/fuse"
)

// modeMount is a read-only mount with one file, and another site that writes it.
type modeMount struct {
	t      *testing.T
	reader *sites.Spoke
	calls  callCounts // that reached the spoke
	path   string
	copies string
	other  fabric.FS
	file   fabric.File
}

type callCounts struct{ opens, stats atomic.Int64 }

// countingPortal and countingFS count calls.
type (
	countingPortal struct {
		fabric.Portal
		calls *callCounts
	}
	countingFS struct {
		fabric.FS
		calls *callCounts
	}
)

func (p countingPortal) As(who fabric.Cred) fabric.FS { return countingFS{p.Portal.As(who), p.calls} }

func (fs countingFS) Open(ctx context.Context, ino fabric.Ino, m fabric.OpenMode) (fabric.File, error) {
	fs.calls.opens.Add(1)
	return fs.FS.Open(ctx, ino, m)
}

func (fs countingFS) Stat(ctx context.Context, ino fabric.Ino) (fabric.Attr, error) {
	fs.calls.stats.Add(1)
	return fs.FS.Stat(ctx, ino)
}

func mountInMode(t *testing.T, cfg fuse.Config) *modeMount {
	if err := fuse.Available(); err != nil {
		harness.Lacking(t, err)
	}
	h, dir := sites.NewHub(t), t.TempDir()
	m := &modeMount{t: t, reader: h.Beside("reader", spoke.Config{}), path: filepath.Join(dir, "f"), copies: t.TempDir()}
	m.other, cfg.CopiesDir = h.Beside("writer", spoke.Config{}).Portal("main").As(fabric.Root()), m.copies
	a, _, err := m.other.Make(t.Context(), fabric.RootIno, "f", fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o640})
	m.must(err)
	m.file, err = m.other.Open(t.Context(), a.Ino, fabric.OpenWrite)
	m.must(err)
	cfg.OpensOwnFiles = true
	mount, err := fuse.New(cfg, countingPortal{m.reader.Portal("read-only"), &m.calls}, dir, slog.Default())
	m.must(err)
	t.Cleanup(func() {
		m.must(mount.Unmount())
		if left, _ := os.ReadDir(m.copies); len(left) > 0 {
			t.Errorf("the mount has left %v", left)
		}
	})
	return m
}

func (m *modeMount) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// edition is a file of which every word names its version.
func edition(version uint64, size int) []byte {
	return bytes.Repeat(binary.LittleEndian.AppendUint64(nil, version), size/8)
}

// write overwrites the file in place at the other site.
func (m *modeMount) write(p []byte) {
	_, _, err := m.file.WriteAt(m.t.Context(), p, 0)
	m.must(errors.Join(err, m.file.Sync(m.t.Context())))
}

func (m *modeMount) expect(want []byte) {
	m.t.Helper()
	if got, err := os.ReadFile(m.path); err != nil || !bytes.Equal(got, want) {
		m.t.Fatalf("read %d bytes of %d, equal %v: %v", len(got), len(want), bytes.Equal(got, want), err)
	}
}

const (
	largeFile    = 9 << 20
	streamedFile = 16 << 20
)

// In every mode, a file that is opened after another site's write has returned shows that write, and readers never
// keep the writer from its right.
func TestFUSEModesAreCoherent(t *testing.T) {
	for name, c := range map[string]struct {
		cfg          fuse.Config
		size, writes int
	}{
		"default": {size: 300 << 10, writes: 40}, "no-open": {fuse.Config{NoOpen: true}, 300 << 10, 40},
		"passthrough": {fuse.Config{Passthrough: 64 << 20}, largeFile, 6}, "stream": {fuse.Config{Stream: true}, streamedFile, 3},
	} {
		t.Run(name, func(t *testing.T) {
			m := mountInMode(t, c.cfg)
			m.write(edition(0, c.size))
			var written atomic.Uint64
			ctx, stop := context.WithCancel(t.Context())
			var readers sync.WaitGroup
			defer readers.Wait()
			defer stop()
			for range 3 {
				readers.Go(func() {
					for ctx.Err() == nil {
						floor := written.Load()
						got, err := os.ReadFile(m.path)
						for off := 0; off < len(got) && err == nil; off += 4096 {
							if v := binary.LittleEndian.Uint64(got[off:]); v < floor {
								t.Errorf("version %d at %d, after version %d was written", v, off, floor)
								return
							}
						}
						if err != nil || len(got) != c.size {
							t.Errorf("%d bytes: %v", len(got), err)
							return
						}
					}
				})
			}
			for v := range uint64(c.writes) {
				m.write(edition(v+1, c.size))
				written.Store(v + 1)
				m.expect(edition(v+1, c.size))
			}
			if lost := m.reader.Counts().SessionsLost; lost > 0 {
				t.Errorf("the reader lost %d sessions", lost)
			}
		})
	}
}

func TestFUSEModeNoOpen(t *testing.T) {
	m, want := mountInMode(t, fuse.Config{NoOpen: true}), edition(1, 100_000)
	m.write(want)
	m.must(m.file.Close(t.Context()))
	m.expect(want)
	before := m.calls.opens.Load()
	for range 100 {
		m.expect(want)
	}
	if n := m.calls.opens.Load() - before; n > 10 { // the kernel may drop pages at any time
		t.Errorf("%d of 100 opens of a cached file reached the spoke", n)
	}
	if _, err := os.OpenFile(m.path, os.O_RDWR, 0); !errors.Is(err, unix.EROFS) {
		t.Errorf("open for writing: %v", err)
	}
	if os.Geteuid() == 0 {
		reachable(filepath.Dir(filepath.Dir(m.path)))
		run(t, "/", true, "test -f "+m.path+"; if cat "+m.path+"; then echo 'the mode bits were ignored'; exit 1; fi")
	}
}

func TestFUSEModeStream(t *testing.T) {
	harness.Linux(t, 6, 6)
	m := mountInMode(t, fuse.Config{Stream: true})
	for _, size := range []int{streamedFile - 8, streamedFile} {
		want := edition(uint64(size), size)
		m.write(want)
		m.expect(want)
		harness.Eventually(t, "only a large file bypasses the page cache", func() error {
			before := m.reader.Asked()
			m.expect(want)
			if asked := m.reader.Asked() - before; (asked >= int64(size)) != (size == streamedFile) {
				return fmt.Errorf("the spoke served %d of %d bytes", asked, size)
			}
			return nil
		})
	}

	f, err := os.Open(m.path)
	m.must(err)
	defer f.Close()
	for version, kind := range []int{unix.MAP_SHARED, unix.MAP_PRIVATE} {
		mapped, err := unix.Mmap(int(f.Fd()), 0, streamedFile, unix.PROT_READ, kind)
		m.must(err)
		defer unix.Munmap(mapped)
		// The kernel takes the page faults. One in Go code would hold up the collector, and so this process's own mount.
		shows := func(want []byte) {
			name := filepath.Join(t.TempDir(), "copy")
			m.must(os.WriteFile(name, mapped[:len(want)], 0o600))
			if got, err := os.ReadFile(name); err != nil || !bytes.Equal(got, want) {
				t.Fatalf("a map of kind %d shows other bytes: %v", kind, err)
			}
		}
		for i := range 2 {
			want := edition(uint64(2*version+i), 1<<20)
			m.write(want)
			shows(want)
			got := make([]byte, len(want))
			if _, err := f.ReadAt(got, 0); err != nil || !bytes.Equal(got, want) {
				t.Fatalf("the open file shows other bytes: %v", err)
			}
		}
	}
}

func TestFUSEModePassthrough(t *testing.T) {
	harness.Root(t)
	harness.Linux(t, 6, 9)
	m, want := mountInMode(t, fuse.Config{Passthrough: largeFile + 8}), edition(1, largeFile+8)
	m.write(want)
	m.must(m.file.Close(t.Context()))
	// The kernel reports a close a little later, and only then can the file change its mode.
	var held *os.File
	harness.Eventually(t, "a read that bypasses the spoke", func() error {
		f, err := os.Open(m.path)
		m.must(errors.Join(err, unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)))
		before := m.reader.Asked()
		if m.expect(want); m.reader.Asked() != before {
			return errors.Join(errors.New("the spoke served it"), f.Close())
		}
		held = f
		return nil
	})
	defer held.Close()

	for _, size := range []int{largeFile + 1<<20, 1 << 20} { // changed in place while it is open, also beyond the limit
		want = edition(uint64(size), size)
		_, err := m.other.SetAttr(t.Context(), m.file.Ino(), fabric.SetAttr{Set: fabric.SetSize})
		m.must(err)
		m.file, err = m.other.Open(t.Context(), m.file.Ino(), fabric.OpenWrite)
		m.must(err)
		m.write(want)
		f, err := os.Open(m.path)
		m.must(err)
		mapped, err := unix.Mmap(int(f.Fd()), 0, size, unix.PROT_READ, unix.MAP_SHARED)
		m.must(err)
		if !bytes.Equal(mapped, want) {
			t.Errorf("a new map of %d bytes shows old content", size)
		}
		m.must(errors.Join(unix.Munmap(mapped), f.Close()))
		m.expect(want)
	}
}

// A kernel without passthrough serves such a mount as usual. TestFUSEOnAnOlderKernel runs this on one.
func TestFUSEModePassthroughFallsBack(t *testing.T) {
	m := mountInMode(t, fuse.Config{Passthrough: 64 << 20})
	for version := range uint64(2) {
		want := edition(version, largeFile)
		m.write(want)
		m.expect(want)
		m.expect(want)
	}
}

func TestFUSEModesThatAreRefused(t *testing.T) {
	if err := fuse.Available(); err != nil {
		harness.Lacking(t, err)
	}
	s := sites.NewHub(t).Default("a")
	for _, c := range []struct {
		portal string
		cfg    fuse.Config
	}{
		{"main", fuse.Config{NoOpen: true}}, {"main", fuse.Config{Passthrough: 1 << 30}}, {"read-only", fuse.Config{Passthrough: 1}},
		{"read-only", fuse.Config{NoOpen: true, Passthrough: 1 << 30}},
		{"read-only", fuse.Config{Stream: true, NoOpen: true}}, {"read-only", fuse.Config{Stream: true, Passthrough: 1 << 30}},
	} {
		if _, err := fuse.New(c.cfg, s.Portal(c.portal), t.TempDir(), slog.Default()); fabric.CodeOf(err) != fabric.Invalid {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
