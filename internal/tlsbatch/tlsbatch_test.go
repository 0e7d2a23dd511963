package tlsbatch

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"testing"
)

// bufferConn reads what has been written to it, and counts the calls.
type bufferConn struct {
	net.Conn
	data          bytes.Buffer
	reads, writes int
	err           error // of writes, and with the last bytes that are read
}

func (c *bufferConn) Write(p []byte) (int, error) {
	if c.writes++; c.err != nil {
		return 0, c.err
	}
	return c.data.Write(p)
}

func (c *bufferConn) Read(p []byte) (int, error) {
	c.reads++
	n, _ := c.data.Read(p)
	if c.data.Len() == 0 {
		return n, c.err
	}
	return n, nil
}

// recordWriter writes as TLS does: in records, each of which is longer than its plain text.
type recordWriter struct {
	net.Conn
	record int
	all    bytes.Buffer
}

func (w *recordWriter) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; rest = rest[min(len(rest), w.record):] {
		record := append(make([]byte, 22), rest[:min(len(rest), w.record)]...)
		w.all.Write(record)
		if _, err := w.Conn.Write(record); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

func TestRecordsAreWrittenTogetherAndNeverHeldBack(t *testing.T) {
	data := make([]byte, 300<<10)
	rand.NewChaCha8([32]byte{}).Read(data)
	for _, record := range []int{1200, maxRecord} {
		socket := &bufferConn{}
		below := &Socket{Conn: socket}
		tls := &recordWriter{Conn: below, record: record}
		c := announcingConn{tls, below}
		for _, n := range []int{1, maxRecord, maxRecord + 1, 9, 256 << 10, 256<<10 + 1, len(data), 100} {
			socket.writes = 0
			if _, err := c.Write(data[:n]); err != nil || !bytes.Equal(socket.data.Bytes(), tls.all.Bytes()) {
				t.Fatalf("after %d bytes in records of %d, the socket has %d of %d: %v", n, record, socket.data.Len(), tls.all.Len(), err)
			}
			if record == maxRecord && socket.writes > 2 {
				t.Errorf("%d writes for %d bytes", socket.writes, n)
			}
		}
		socket.err = io.ErrClosedPipe
		if _, err := c.Write(data); !errors.Is(err, socket.err) {
			t.Errorf("a failed write returned %v", err)
		}
	}
}

func TestRecordsAreReadTogether(t *testing.T) {
	data := make([]byte, 1<<20+5)
	rand.NewChaCha8([32]byte{}).Read(data)
	socket := &bufferConn{err: io.ErrClosedPipe}
	socket.data.Write(data)
	c := &Socket{Conn: socket, buffer: 256 << 10}
	var got bytes.Buffer
	_, err := io.CopyBuffer(struct{ io.Writer }{&got}, c, make([]byte, maxRecord+1))
	if !errors.Is(err, socket.err) || !bytes.Equal(got.Bytes(), data) || socket.reads > 5 || c.in != nil {
		t.Errorf("%d of %d bytes in %d reads, then %v; buffer kept: %v", got.Len(), len(data), socket.reads, err, c.in != nil)
	}
}
