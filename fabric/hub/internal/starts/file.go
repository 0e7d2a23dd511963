package starts

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"

	"github.com/spokefs/spokefs/fabric/startlist"
)

// fileHead is the magic and the version of a saved library; see docs/internals/formats/start-lists.md.
const fileHead = "SPSL\x01\x00\x00\x00"

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Encode returns the library in its stored form.
func (lib *Library) Encode() []byte {
	p := append(make([]byte, 0, lib.Bytes()), fileHead...)
	for _, s := range lib.lists {
		p = append(binary.LittleEndian.AppendUint32(p, uint32(len(s.spoke))), s.spoke...)
		p = append(binary.LittleEndian.AppendUint32(p, uint32(len(s.data))), s.data...)
	}
	return binary.LittleEndian.AppendUint32(p, crc32.Checksum(p, castagnoli))
}

// Decode reads what Encode wrote.
func Decode(p []byte) (lib Library, err error) {
	end := len(p) - 4
	if end < len(fileHead) || !bytes.HasPrefix(p, []byte(fileHead)) {
		return lib, errors.New("not a file of start lists in version 1")
	}
	if crc32.Checksum(p[:end], castagnoli) != binary.LittleEndian.Uint32(p[end:]) {
		return lib, errors.New("checksum mismatch")
	}
	for p = p[len(fileHead):end]; len(p) > 0; {
		var spoke, data []byte
		spoke, p = cutField(p)
		data, p = cutField(p)
		l, err := startlist.Decode(data)
		if err != nil {
			return Library{}, err
		}
		lib.Add(Prepare(string(spoke), &l))
	}
	return lib, nil
}

// cutField returns the bytes that follow their length, and the rest. Both are empty if p is too short.
func cutField(p []byte) (field, rest []byte) {
	if len(p) < 4 || int64(binary.LittleEndian.Uint32(p)) > int64(len(p)-4) {
		return nil, nil
	}
	end := 4 + binary.LittleEndian.Uint32(p)
	return p[4:end], p[end:]
}
