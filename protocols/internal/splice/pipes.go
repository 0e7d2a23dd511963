package splice

import (
	"os"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

const (
	// pipeSize is the most that the kernel allows by default.
	pipeSize = 1 << 20
	// Beyond 64 MiB of pipes, the kernel makes all new pipes of a user other than root tiny.
	userPipes, rootPipes = 48, 256
)

// pipe is a pipe of the kernel. Nothing but splice may write to it: on kernels from 5.8 to 5.16.10, a write could
// change the pages of the file.
type pipe struct {
	out, in int
	held    int // bytes
}

// drain moves bytes to a socket. more says that others will follow.
func (p *pipe) drain(socket int, more bool) (int, error) {
	flags := unix.SPLICE_F_NONBLOCK
	if more {
		flags |= unix.SPLICE_F_MORE
	}
	n, err := unix.Splice(p.out, nil, socket, nil, p.held, flags)
	if err != nil {
		return 0, err
	}
	p.held -= int(n)
	return int(n), nil
}

// pipePool keeps empty pipes, and limits how many pipes there are.
type pipePool struct {
	idle chan *pipe // its capacity is the limit
	open atomic.Int64
}

// pipes is shared by all servers, because the kernel's limit is.
var pipes = newPipePool()

func newPipePool() *pipePool {
	if os.Geteuid() == 0 {
		return &pipePool{idle: make(chan *pipe, rootPipes)}
	}
	return &pipePool{idle: make(chan *pipe, userPipes)}
}

func (pp *pipePool) exhausted() bool {
	return pp.open.Load() >= int64(cap(pp.idle)) && len(pp.idle) == 0
}

// get returns an empty pipe, or nil if there is none to be had.
func (pp *pipePool) get() *pipe {
	select {
	case p := <-pp.idle:
		return p
	default:
	}
	var fds [2]int
	if pp.open.Add(1) > int64(cap(pp.idle)) || unix.Pipe2(fds[:], unix.O_CLOEXEC|unix.O_NONBLOCK) != nil {
		pp.open.Add(-1)
		return nil
	}
	p := &pipe{out: fds[0], in: fds[1]}
	if _, err := unix.FcntlInt(uintptr(p.in), unix.F_SETPIPE_SZ, pipeSize); err != nil {
		pp.close(p)
		return nil
	}
	return p
}

// put takes a pipe back. Closing is the cheapest way to empty one.
func (pp *pipePool) put(p *pipe) {
	if p.held > 0 {
		pp.close(p)
	} else {
		pp.idle <- p
	}
}

func (pp *pipePool) close(p *pipe) {
	unix.Close(p.out)
	unix.Close(p.in)
	pp.open.Add(-1)
}
