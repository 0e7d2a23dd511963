package conform

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// copy_file_range, short and long, between files and within one; then two names change places.
func TestFUSECopyAndExchange(t *testing.T) {
	dir := mount(t, local(t).Spoke)
	rng := rand.NewChaCha8([32]byte{1})
	var files [2]*os.File
	var want [2][]byte
	for i, name := range []string{"a", "b"} {
		want[i] = make([]byte, 5<<20+i*12345)
		rng.Read(want[i])
		if err := os.WriteFile(filepath.Join(dir, name), want[i], 0o644); err != nil {
			t.Fatal(err)
		}
		f, err := os.OpenFile(filepath.Join(dir, name), os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		files[i] = f
	}
	for _, c := range []struct {
		from, to   int
		off, at, n int64
	}{{0, 1, 10, 20, 100}, {0, 1, 1 << 20, 3, 3 << 20}, {1, 1, 0, 3 << 20, 2 << 20}, {1, 0, 4 << 20, 6 << 20, 1 << 20}} {
		if end := int(c.at + c.n); end > len(want[c.to]) {
			want[c.to] = append(want[c.to], make([]byte, end-len(want[c.to]))...)
		}
		copy(want[c.to][c.at:], want[c.from][c.off:c.off+c.n])
		for off, at, left := c.off, c.at, int(c.n); left > 0; {
			n, err := unix.CopyFileRange(int(files[c.from].Fd()), &off, int(files[c.to].Fd()), &at, left, 0)
			if err != nil || n == 0 {
				t.Fatalf("%+v: %d, %v", c, n, err)
			}
			left -= n
		}
	}
	a, b := filepath.Join(dir, "a"), filepath.Join(dir, "b")
	if err := unix.Renameat2(unix.AT_FDCWD, a, unix.AT_FDCWD, b, unix.RENAME_EXCHANGE); err != nil {
		t.Fatal(err)
	}
	for i, name := range []string{b, a} {
		if got, err := os.ReadFile(name); err != nil || !bytes.Equal(got, want[i]) {
			t.Errorf("%s has %d bytes, want %d, or others: %v", name, len(got), len(want[i]), err)
		}
	}
}
