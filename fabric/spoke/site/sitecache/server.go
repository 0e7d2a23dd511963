package sitecache

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/internal/stack"
	"github.com/spokefs/spokefs/internal/tlsbatch"
	"github.com/spokefs/spokefs/storage"
)

const (
	// maxConns is how many connections a node accepts at once. It closes further ones, and their nodes ask elsewhere.
	maxConns = 16384
	// requestTime is how long a peer may take for its handshake, for sending a request, and for taking one frame.
	requestTime = 10 * time.Second
)

var errMalformed = errors.New("malformed request")

func (s *Site) accept() {
	slots := make(chan struct{}, maxConns)
	for {
		raw, err := s.deps.Listener.Accept()
		if s.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
			if err == nil {
				raw.Close()
			}
			return
		} else if err != nil {
			s.deps.Log.Warn("cannot accept a connection from a node of the site", "err", err)
			time.Sleep(waitingEvery)
			continue
		}
		select {
		case slots <- struct{}{}:
			s.done.Go(func() {
				s.serveConn(raw)
				<-slots
			})
		default:
			raw.Close()
		}
	}
}

// serveConn answers requests until the connection ends or becomes memberlist's.
func (s *Site) serveConn(raw net.Conn) {
	defer context.AfterFunc(s.ctx, func() { raw.Close() })()
	socket := &tlsbatch.Socket{Conn: raw}
	c := tls.Server(socket, s.conns.tls)
	c.SetDeadline(time.Now().Add(requestTime))
	err := c.Handshake()
	batching := socket.Start(c, 0) // only writes: between peers, a read buffer costs more than it saves
	for err == nil {
		var op [1]byte
		c.SetReadDeadline(time.Now().Add(2 * idleTime))
		if _, err = io.ReadFull(c, op[:]); err != nil {
			break
		}
		switch c.SetReadDeadline(time.Now().Add(requestTime)); op[0] {
		case opFetch, opRuns, opBases, opInherit:
			err = s.serveFetch(batching, op[0])
		case opPacket:
			err = s.takePacket(c)
		case opService:
			err = s.serveService(c)
		case opStream:
			select {
			case s.streams <- c:
				return
			case <-s.ctx.Done():
				err = s.ctx.Err()
			}
		default:
			err = errMalformed
		}
	}
	s.deps.Log.Debug("a connection from a node of the site has ended", "from", raw.RemoteAddr(), "err", err)
	raw.Close()
}

func (s *Site) takePacket(c net.Conn) error {
	var length [2]byte
	if _, err := io.ReadFull(c, length[:]); err != nil {
		return err
	}
	p := make([]byte, binary.BigEndian.Uint16(length[:]))
	if _, err := io.ReadFull(c, p); err != nil || len(p) == 0 {
		return err
	}
	select {
	case s.packets <- &memberlist.Packet{Buf: p, From: c.RemoteAddr(), Timestamp: time.Now()}:
	default: // as if a datagram was lost
	}
	return nil
}

type fetchRequest struct {
	namespace uint64
	cache.PeerRequest
}

func readFetch(r io.Reader, op byte) (f fetchRequest, err error) {
	var head [11]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return f, err
	}
	f.namespace, f.Class = binary.BigEndian.Uint64(head[:]), storage.Class(head[8])
	n := int(binary.BigEndian.Uint16(head[9:]))
	if f.Class >= storage.Classes || n > maxRefs {
		return f, errMalformed
	}
	p := make([]byte, n*storage.RefLen)
	if _, err := io.ReadFull(r, p); err != nil {
		return f, err
	}
	for encoded := range slices.Chunk(p, storage.RefLen) {
		ref, _ := storage.DecodeRef(encoded)
		if ref.Len == 0 || ref.Len > storage.MaxRaw {
			return f, errMalformed
		}
		f.Refs = append(f.Refs, ref)
	}
	f.Inherits = op == opInherit
	if op != opRuns && op != opBases {
		return f, nil
	}
	_, err = io.ReadFull(r, p[:8*n])
	for run := range slices.Chunk(p[:8*n], 8) {
		f.Runs = append(f.Runs, cache.Run(binary.BigEndian.Uint64(run)))
	}
	if err == nil && op == opBases {
		f.Bases, err = readBases(r, f.Refs)
	}
	return f, err
}

// serveFetch answers one fetch. Of a namespace that this node may not serve, it has no blobs.
func (s *Site) serveFetch(c net.Conn, op byte) error {
	stack.Grow()
	f, err := readFetch(c, op)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	w := startReply(c, cancel)
	buf := buffers.Get().(*[]byte)
	defer buffers.Put(buf)
	left := len(f.Refs)
	deliver := func(i int, kind storage.Kind) error {
		if kind == 0 {
			*buf = frameHead{frame: frameMissing, index: i}.append((*buf)[:0])
		} else {
			frameHead{frameBlob, kind, i, len(*buf) - frameHeadLen}.append((*buf)[:0])
		}
		if left--; left > 0 {
			return w.send(*buf, false)
		}
		*buf = frameHead{frame: frameEnd}.append(*buf) // saves a system call at each end
		return w.send(*buf, true)
	}
	if store := s.deps.Store(f.namespace); store != nil {
		err = store.Serve(ctx, f.PeerRequest, buf, frameHeadLen, deliver)
	} else {
		for i := range f.Refs {
			err = deliver(i, 0)
		}
	}
	if left == 0 && len(f.Refs) > 0 {
		return err
	}
	return errors.Join(err, w.send(frameHead{frame: frameEnd}.append(nil), true))
}

// reply writes the frames of one reply, and fills the pauses between them so that the peer knows that we are alive.
type reply struct {
	conn   net.Conn
	failed func()

	mu    sync.Mutex // guards the fields below, and orders the frames
	timer *time.Timer
	err   error // also set after the last frame
}

func startReply(c net.Conn, failed func()) *reply {
	r := &reply{conn: c, failed: failed}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.timer = time.AfterFunc(waitingEvery, func() { r.send(frameHead{frame: frameWaiting}.append(nil), false) })
	return r
}

func (r *reply) send(frames []byte, last bool) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err != nil {
		return r.err
	}
	r.timer.Stop()
	r.conn.SetWriteDeadline(time.Now().Add(requestTime))
	_, err := r.conn.Write(frames)
	switch r.err = err; {
	case err != nil:
		r.failed()
	case last:
		r.err = net.ErrClosed
	default:
		r.timer.Reset(waitingEvery)
	}
	return err
}
