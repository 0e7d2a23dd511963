package splice

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// localFile has extents that are not aligned to pages, as a cache's are. Its claimed size may exceed the real one.
type localFile struct {
	fabric.File
	file *os.File
	size int64
}

func newFile(t *testing.T, size int) (*localFile, []byte) {
	raw, name := make([]byte, size), filepath.Join(t.TempDir(), "f")
	rand.Read(raw)
	must(t, os.WriteFile(name, raw, 0o600))
	f, err := os.Open(name)
	must(t, err)
	t.Cleanup(func() { f.Close() })
	return &localFile{file: f, size: int64(size)}, raw
}

func (f *localFile) ReadExtents(off, n int64, use func(fd uintptr, off, n int64) bool) bool {
	for end := min(off+n, f.size); off < end; off += 60_001 {
		if !use(f.file.Fd(), off, min(60_001, end-off)) {
			return false
		}
	}
	return true
}

func connect(t *testing.T) (server, client net.Conn) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer l.Close()
	client, err = net.Dial("tcp", l.Addr().String())
	must(t, err)
	server, err = l.Accept()
	must(t, err)
	must(t, server.(*net.TCPConn).SetWriteBuffer(64<<10)) // so that a send must wait and resume
	t.Cleanup(func() { server.Close(); client.Close() })
	return server, client
}

func TestDataInSeveralPipesArrivesInOrder(t *testing.T) {
	f, raw := newFile(t, 3<<20)
	server, client := connect(t)
	d := Read(f, 7, 4<<20)
	defer d.Close()
	if d.Len() != len(raw)-7 {
		t.Fatalf("read %d bytes", d.Len())
	}
	sent := make(chan error, 1)
	go func() { sent <- errors.Join(d.Send(Socket(server), []byte("head"), []byte("tail")), server.Close()) }()
	got, err := io.ReadAll(client)
	if must(t, errors.Join(err, <-sent)); !bytes.Equal(got, slices.Concat([]byte("head"), raw[7:], []byte("tail"))) {
		t.Errorf("got %d bytes, which are not the right ones", len(got))
	}
}

func TestASendEndsAtItsDeadlineOrWhenTheClientLeaves(t *testing.T) {
	f, _ := newFile(t, 16<<20)
	for _, leaves := range []bool{false, true} {
		server, client := connect(t)
		if leaves {
			client.Close()
		} else {
			server.SetWriteDeadline(time.Now().Add(50 * time.Millisecond))
		}
		d := Read(f, 0, 16<<20)
		if err := d.Send(Socket(server), nil, nil); err == nil || errors.Is(err, os.ErrDeadlineExceeded) == leaves {
			t.Errorf("the client leaves: %v; got %v", leaves, err)
		}
		d.Close()
	}
}

func TestAReadThatCannotBeSplicedLeavesNothingBehind(t *testing.T) {
	defer func(shared *pipePool) { pipes = shared }(pipes)
	pipes = &pipePool{idle: make(chan *pipe, 2)}
	f, _ := newFile(t, 3<<20)
	if Read(f, 0, 3<<20) != nil {
		t.Error("a read took more pipes than the limit")
	}
	if f.size += 100; Read(f, 3<<20-minRead, 2*minRead) != nil {
		t.Error("a short file gave a result")
	}
	if n := pipes.open.Load(); n != 0 {
		t.Errorf("%d pipes with old data are still open", n)
	}
	first, second := Read(f, 0, minRead), Read(f, 0, minRead)
	if first == nil || second == nil || Read(f, 0, minRead) != nil {
		t.Error("two pipes did not serve exactly two reads")
	}
	first.Close()
	second.Close()
}
