// Package splice sends cached bytes to a socket without copying them.
//
// The bytes pass through pipes, which hold references to pages. Unlike sendfile, that reads the disk and finds its
// errors before the reply has begun, and while other replies use the connection.
package splice

import (
	"io"
	"net"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric"
)

// minRead is the size below which copying costs less than the additional system calls.
const minRead = 32 << 10

// Data is the result of a read, held in pipes. It must be closed.
type Data struct {
	pipes []*pipe
	size  int
}

// Read reads up to n bytes at off, and fewer only at the end of the file. It returns nil if the caller must use ReadAt
// instead. It never waits for the network.
func Read(f fabric.File, off int64, n int) *Data {
	r, ok := f.(fabric.ExtentReader)
	if !ok || n < minRead || pipes.exhausted() {
		return nil
	}
	d := &Data{}
	if !r.ReadExtents(off, int64(n), d.add) {
		d.Close()
		return nil
	}
	return d
}

// add appends a range of a file.
func (d *Data) add(fd uintptr, off, n int64) bool {
	for full := len(d.pipes) == 0; n > 0; {
		if full {
			p := pipes.get()
			if p == nil {
				return false
			}
			d.pipes = append(d.pipes, p)
		}
		p := d.pipes[len(d.pipes)-1]
		moved, err := unix.Splice(int(fd), &off, p.in, nil, int(n), unix.SPLICE_F_NONBLOCK)
		if full = err == unix.EAGAIN && p.held > 0; full || err == unix.EINTR {
			continue
		}
		if err != nil || moved == 0 {
			return false
		}
		p.held, d.size, n = p.held+int(moved), d.size+int(moved), n-int64(moved)
	}
	return true
}

// Len returns how many bytes were read. d may be nil.
func (d *Data) Len() int {
	if d == nil {
		return 0
	}
	return d.size
}

// Socket returns the socket of a plain TCP connection, or nil for any other.
func Socket(c net.Conn) syscall.RawConn {
	if tcp, ok := c.(*net.TCPConn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			return raw
		}
	}
	return nil
}

// Send writes head, the data and tail to a socket, in as few packets as possible. The socket's deadline applies.
func (d *Data) Send(socket syscall.RawConn, head, tail []byte) error {
	var failed error
	rest := d.pipes
	err := socket.Write(func(fd uintptr) (done bool) {
		for {
			var n int
			switch {
			case len(head) > 0:
				n, failed = unix.SendmsgN(int(fd), head, nil, nil, unix.MSG_MORE|unix.MSG_NOSIGNAL)
				head = head[max(n, 0):]
			case len(rest) > 0:
				if n, failed = rest[0].drain(int(fd), len(rest) > 1 || len(tail) > 0); rest[0].held == 0 {
					rest = rest[1:]
				}
			case len(tail) > 0:
				n, failed = unix.SendmsgN(int(fd), tail, nil, nil, unix.MSG_NOSIGNAL)
				tail = tail[max(n, 0):]
			default:
				return true
			}
			if failed == nil && n == 0 {
				failed = io.ErrShortWrite
			}
			if failed != nil && failed != unix.EINTR {
				return failed != unix.EAGAIN
			}
		}
	})
	if err != nil {
		return err
	}
	return failed
}

// Close frees the pipes. d may be nil.
func (d *Data) Close() {
	if d == nil {
		return
	}
	for _, p := range d.pipes {
		pipes.put(p)
	}
	d.pipes = nil
}
