// Package mirror keeps a copy of a node's journal at another node of its site, which publishes it if the first is lost.
//
// A [Sender] streams the journal's files to a [Receiver]. An old copy must never be published, since it would undo newer
// writes. So the hub records which copy is current, and a node lets the hub get ahead of its copy only after it has
// withdrawn that record. Each stream makes a new copy, under a new serial number. See "Two copies of a journal" in
// docs/internals/coherence.md.
package mirror

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"net"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
)

// Source says whose journal a copy is. It begins a stream, and is stored with the copy.
type Source struct {
	Version   int    `json:"version"`
	Node      string `json:"node"`
	Serial    uint64 `json:"serial"`
	Namespace string `json:"namespace"`
	ID        uint64 `json:"id"`      // of the namespace
	History   uint64 `json:"history"` // of the namespace, as the node last saw it
}

const version = 1

// The types of frames. The receiver answers frameSource and frameSync with the same byte.
const (
	frameSource = 'H'
	framePiece  = 'D'
	frameSync   = 'S'
)

const (
	headLen  = 1 + 8 + 8 + 8 + 4
	maxPiece = 1 << 20
	// heartbeat is the longest time between two frames.
	heartbeat = time.Second
	// silence is how long either node waits for the other, which includes an fsync.
	silence = 8 * time.Second
)

var errMalformed = errors.New("malformed journal stream")

// stream is one end of a connection. buf has room for a frame.
type stream struct {
	net.Conn
	buf []byte
}

func newStream(c net.Conn) *stream { return &stream{c, make([]byte, headLen+maxPiece)} }

// payload is where a frame's data goes.
func (s *stream) payload() []byte { return s.buf[headLen:] }

// send writes a frame whose data is in payload already.
func (s *stream) send(frame byte, p journal.Piece) error {
	be := binary.BigEndian
	be.AppendUint32(be.AppendUint64(be.AppendUint64(be.AppendUint64(append(s.buf[:0], frame), p.First), p.Segment), uint64(p.Off)),
		uint32(len(p.Data)))
	s.SetWriteDeadline(time.Now().Add(silence))
	_, err := s.Write(s.buf[:headLen+len(p.Data)])
	return err
}

// sendPiece sends a result of Tail. A compacted segment gets a frame without data.
func (s *stream) sendPiece(p journal.Piece) error {
	if p.Compacted != 0 {
		if err := s.send(framePiece, journal.Piece{First: p.First, Segment: p.Compacted}); err != nil {
			return err
		}
	}
	return s.send(framePiece, p)
}

func (s *stream) receive() (frame byte, p journal.Piece, err error) {
	be := binary.BigEndian
	s.SetReadDeadline(time.Now().Add(silence))
	if _, err := io.ReadFull(s, s.buf[:headLen]); err != nil {
		return 0, p, err
	}
	p.First, p.Segment, p.Off = be.Uint64(s.buf[1:]), be.Uint64(s.buf[9:]), int64(be.Uint64(s.buf[17:]))
	n := be.Uint32(s.buf[25:])
	if n > maxPiece {
		return 0, p, errMalformed
	}
	if n == 0 {
		p.Compacted = p.Segment
	}
	p.Data = s.payload()[:n]
	_, err = io.ReadFull(s, p.Data)
	return s.buf[0], p, err
}

// ask sends a frame and waits for its answer.
func (s *stream) ask(frame byte, p journal.Piece) error {
	if err := s.send(frame, p); err != nil {
		return err
	}
	s.SetReadDeadline(time.Now().Add(silence))
	if _, err := io.ReadFull(s, s.buf[:1]); err != nil || s.buf[0] == frame {
		return err
	}
	return errMalformed
}

func (s *stream) answer(frame byte) error {
	s.SetWriteDeadline(time.Now().Add(silence))
	_, err := s.Write([]byte{frame})
	return err
}

func (s *stream) begin(source Source) error {
	text, err := json.Marshal(source)
	if err != nil {
		return err
	}
	return s.ask(frameSource, journal.Piece{Data: s.payload()[:copy(s.payload(), text)]})
}
