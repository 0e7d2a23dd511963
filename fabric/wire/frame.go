package wire

import (
	"encoding/binary"
	"errors"

	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"

	// The codec of all other messages, which ours hands them to.
	_ "google.golang.org/grpc/encoding/proto"

	"github.com/spokefs/spokefs/internal/bufpool"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
	"github.com/spokefs/spokefs/storage"
)

// chunkCodec is the content subtype of transfers on gRPC: frames of blobs as they are, other messages as
// protobuf. The bulk protocol has the same messages. Only release 0.6.0 sends content on gRPC, until it has heard the cluster
// version.
//
//	Frame     kind, form, error, 0: a byte each; ref: 36; the rest: data
//	PutFrame  class, 0, 0, 0: a byte each; count: 4, little endian; Frame
const chunkCodec = "chunk"

const (
	frameHead = 4 + storage.RefLen
	putHead   = 8
)

func init() { encoding.RegisterCodecV2(frames{encoding.GetCodecV2("proto")}) }

// frames implements encoding.CodecV2.
type frames struct{ encoding.CodecV2 }

// Name implements encoding.CodecV2.
func (frames) Name() string { return chunkCodec }

// errBadFrame says that a message is no frame.
var errBadFrame = errors.New("malformed blob frame")

// splitFrame returns the encoding of a frame in two parts, so that its data need not be copied.
func splitFrame(m any) (head, data []byte, isFrame bool, _ error) {
	f, isFrame := m.(*pb.Frame)
	head = make([]byte, 0, putHead+frameHead)
	if put, ok := m.(*pb.PutFrame); ok {
		if put.Class > 255 {
			return nil, nil, true, errBadFrame
		}
		head = binary.LittleEndian.AppendUint32(append(head, byte(put.Class), 0, 0, 0), put.Count)
		f, isFrame = put.GetBlob(), true
	}
	if !isFrame {
		return nil, nil, false, nil
	}
	if len(f.GetRef()) != storage.RefLen || f.Kind > 255 || f.Form > 255 || f.Error > 255 {
		return nil, nil, true, errBadFrame
	}
	head = append(head, byte(f.Kind), byte(f.Form), byte(f.Error), 0)
	return append(head, f.Ref...), f.Data, true, nil
}

// Marshal implements encoding.CodecV2. It copies a frame, because the caller may reuse its data before gRPC has sent it.
func (c frames) Marshal(v any) (mem.BufferSlice, error) {
	head, data, isFrame, err := splitFrame(v)
	if !isFrame {
		return c.CodecV2.Marshal(v)
	}
	if err != nil {
		return nil, err
	}
	buf := bufpool.Get(len(head) + len(data))
	*buf = append(append((*buf)[:0], head...), data...)
	return mem.BufferSlice{mem.NewBuffer(buf, &bufpool.Shared)}, nil
}

// Unmarshal implements encoding.CodecV2.
func (c frames) Unmarshal(data mem.BufferSlice, v any) error {
	f, ok := v.(receivedFrame)
	if !ok {
		return c.CodecV2.Unmarshal(data, v)
	}
	buf := bufpool.Get(data.Len())
	data.CopyTo(*buf)
	return f.take(buf)
}

// receivedFrame is a frame that points into the pooled buffer in which it has arrived.
type receivedFrame interface{ take(buf *[]byte) error }

// inFrame is a Frame that was received.
type inFrame struct {
	pb.Frame
	buf *[]byte
}

func (f *inFrame) take(buf *[]byte) error {
	f.buf = buf
	return readFrame(*buf, &f.Frame)
}

// free ends the use of the frame's data.
func (f *inFrame) free() {
	bufpool.Put(f.buf)
	f.buf = nil
}

// inPutFrame is a PutFrame that was received.
type inPutFrame struct {
	inFrame
	class, count uint32
}

func (f *inPutFrame) take(buf *[]byte) error {
	f.buf = buf
	p := *buf
	if len(p) < putHead || p[1]|p[2]|p[3] != 0 {
		return errBadFrame
	}
	f.class, f.count = uint32(p[0]), binary.LittleEndian.Uint32(p[4:])
	return readFrame(p[putHead:], &f.Frame)
}

// readFrame decodes a frame, which then points into p.
func readFrame(p []byte, f *pb.Frame) error {
	if len(p) < frameHead || p[3] != 0 {
		return errBadFrame
	}
	f.Kind, f.Form, f.Error = uint32(p[0]), uint32(p[1]), uint32(p[2])
	f.Ref, f.Data = p[4:frameHead:frameHead], p[frameHead:]
	return nil
}
