package wire

import (
	"encoding/binary"
	"maps"
	"slices"

	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/spokefs/spokefs/fabric/wire/internal/bulk"
	"github.com/spokefs/spokefs/internal/bufpool"
)

// Fetch, FetchRange and Put run on the bulk protocol. Both ends present its streams as those of
// gRPC, so handlers, interceptors, metadata and errors are the same on both.

func (c Config) bulk() bulk.Config {
	return bulk.Config{Window: int64(c.Window), MaxMessage: maxMessage, Keepalive: c.Keepalive}
}

// encodeEnvelope encodes what begins or ends a call: the method or the status, and metadata. All are strings with a length.
func encodeEnvelope(subject string, md metadata.MD) []byte {
	p := appendString(make([]byte, 0, 256), subject)
	for _, key := range slices.Sorted(maps.Keys(md)) {
		for _, value := range md[key] {
			p = appendString(appendString(p, key), value)
		}
	}
	return p
}

func appendString(p []byte, s string) []byte {
	return append(binary.AppendUvarint(p, uint64(len(s))), s...)
}

func decodeEnvelope(p []byte) (subject string, md metadata.MD, _ error) {
	var all []string
	for len(p) > 0 {
		length, n := binary.Uvarint(p)
		if n <= 0 || length > uint64(len(p)-n) {
			return "", nil, errBadFrame
		}
		all = append(all, string(p[n:][:length]))
		p = p[n:][length:]
	}
	if len(all)%2 == 0 {
		return "", nil, errBadFrame
	}
	return all[0], metadata.Pairs(all[1:]...), nil
}

// sendBulk sends a message without copying a blob's data, and returns its length.
func sendBulk(s *bulk.Stream, m any) (int, error) {
	head, data, isFrame, err := splitFrame(m)
	if !isFrame {
		data, err = proto.Marshal(m.(proto.Message))
	}
	if err != nil {
		return 0, err
	}
	return len(head) + len(data), s.Send(bulk.Data, head, data)
}

// decodeBulk decodes a message into m, and takes over buf.
func decodeBulk(buf *[]byte, m any) error {
	if f, ok := m.(receivedFrame); ok {
		return f.take(buf)
	}
	defer bufpool.Put(buf)
	return proto.Unmarshal(*buf, m.(proto.Message))
}
