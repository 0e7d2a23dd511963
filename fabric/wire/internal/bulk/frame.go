package bulk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/spokefs/spokefs/internal/bufpool"
)

// Protocol is the name of this protocol in TLS's negotiation.
const Protocol = "spokefs-bulk/1"

// Kind is the first byte of a frame.
type Kind byte

// The kinds of frames that a stream delivers.
const (
	Data    Kind = 'D' // a message
	Headers Kind = 'H' // a message that precedes the server's reply
	End     Kind = 'E' // the sender's last message
)

// The kinds of frames that a connection handles itself.
const (
	open   Kind = 'O' // begins a stream
	cancel Kind = 'C' // the client has given up a stream
	credit Kind = 'R' // the payload says how much of a stream's window is free again
	ping   Kind = 'P' // of no stream; the payload is the sender's window
)

const (
	// headLen is the length of a frame's head: its kind, its stream and the length of its payload.
	headLen = 9
	// maxOpen limits the payload that begins a stream.
	maxOpen = 16 << 10
	// MaxStreams limits the streams of a connection. A stream counts until the server has ended it.
	MaxStreams = 256
	// firstWindow is the window that a sender assumes until it has heard of the receiver's.
	firstWindow = 16 << 20
	// messageCost is what a message takes of a window beside its payload, so that empty messages are limited too.
	messageCost = 64
)

// ErrMalformed ends a connection on which the other side has broken the protocol.
var ErrMalformed = errors.New("malformed bulk frame")

// frame is a frame that has been received.
type frame struct {
	Message
	stream uint32
}

// Message is what a stream delivers. Its receiver should return Buf to bufpool.
type Message struct {
	Kind Kind
	Buf  *[]byte
}

func appendHead(p []byte, kind Kind, stream uint32, length int) []byte {
	p = binary.LittleEndian.AppendUint32(append(p, byte(kind)), stream)
	return binary.LittleEndian.AppendUint32(p, uint32(length))
}

// lengthAllowed reports whether a frame may have a payload of n bytes.
func lengthAllowed(kind Kind, n, maxMessage int64) bool {
	switch kind {
	case Data:
		return n <= maxMessage
	case open, Headers, End:
		return n <= maxOpen
	case credit, ping:
		return n == 4
	}
	return kind == cancel && n == 0
}

// readFrame reads the next frame. head is scratch space.
func readFrame(r io.Reader, head *[headLen]byte, maxMessage int) (frame, error) {
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return frame{}, err
	}
	kind, length := Kind(head[0]), int64(binary.LittleEndian.Uint32(head[5:]))
	if !lengthAllowed(kind, length, int64(maxMessage)) {
		return frame{}, fmt.Errorf("%w: kind %#x with %d bytes", ErrMalformed, head[0], length)
	}
	f := frame{Message{kind, bufpool.Get(int(length))}, binary.LittleEndian.Uint32(head[1:])}
	if _, err := io.ReadFull(r, *f.Buf); err != nil {
		bufpool.Put(f.Buf)
		return frame{}, err
	}
	return f, nil
}

func number(n int64) []byte { return binary.LittleEndian.AppendUint32(nil, uint32(n)) }

func (f frame) number() int64 { return int64(binary.LittleEndian.Uint32(*f.Buf)) }

func costOf(payload int) int64 { return int64(payload) + messageCost }
