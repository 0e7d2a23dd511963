package delta

import (
	"encoding/binary"

	"github.com/spokefs/spokefs/storage"
)

// Base is the older bytes that correspond to a chunk. The cuts between chunks move when values change, so it consists of
// pieces of several older chunks.
type Base []Piece

// Piece is Len bytes of a chunk from offset At. The zero Ref stands for zeros.
type Piece struct {
	Ref     storage.Ref
	At, Len uint32
	// Run is the cache.Run of the chunk, which says which node of a site has it. Append leaves it out.
	Run uint64
}

// MaxPieces limits a Base, and so what one delta can make its receiver read.
const MaxPieces = 32

// Append encodes a base, which may be nil.
func (b Base) Append(dst []byte) []byte {
	dst = append(dst, byte(len(b)))
	for _, piece := range b {
		dst = piece.Ref.Append(dst)
		dst = binary.AppendUvarint(dst, uint64(piece.At))
		dst = binary.AppendUvarint(dst, uint64(piece.Len))
	}
	return dst
}

// decodeBase reads the base of a chunk from the start of p.
func decodeBase(p []byte, of storage.Ref) (base Base, rest []byte, _ error) {
	if len(p) == 0 || p[0] > MaxPieces {
		return nil, nil, errMalformed
	}
	count, rest := int(p[0]), p[1:]
	var total uint32
	for range count {
		piece, after, err := decodePiece(rest)
		if err != nil {
			return nil, nil, err
		}
		base = append(base, piece)
		total += piece.Len
		rest = after
	}
	fits := total == of.Len && of.Len <= storage.MaxRaw && !of.External()
	if count > 0 && !fits {
		return nil, nil, errMalformed
	}
	return base, rest, nil
}

func decodePiece(p []byte) (_ Piece, rest []byte, _ error) {
	ref, ok := storage.DecodeRef(p)
	if !ok || ref.Len > storage.MaxRaw || ref.External() {
		return Piece{}, nil, errMalformed
	}
	at, rest, err := decodeNumber(p[storage.RefLen:], storage.MaxRaw)
	if err != nil {
		return Piece{}, nil, err
	}
	length, rest, err := decodeNumber(rest, storage.MaxRaw)
	outside := !ref.IsZero() && at+length > int(ref.Len)
	if err != nil || length == 0 || outside {
		return Piece{}, nil, errMalformed
	}
	return Piece{Ref: ref, At: uint32(at), Len: uint32(length)}, rest, nil
}

func decodeNumber(p []byte, most int) (n int, rest []byte, _ error) {
	value, length := binary.Uvarint(p)
	if length <= 0 || value > uint64(most) {
		return 0, nil, errMalformed
	}
	return int(value), p[length:], nil
}

// Bases has the bases of some chunks.
type Bases map[storage.Ref]Base

// Append encodes the base of each of refs, in their order. It appends nothing if there are no bases at all.
func (all Bases) Append(dst []byte, refs []storage.Ref) []byte {
	if len(all) == 0 {
		return dst
	}
	for _, ref := range refs {
		dst = all[ref].Append(dst)
	}
	return dst
}

// DecodeBases is the inverse of Bases.Append.
func DecodeBases(p []byte, refs []storage.Ref) (Bases, error) {
	if len(p) == 0 {
		return nil, nil
	}
	all := Bases{}
	for _, ref := range refs {
		base, rest, err := decodeBase(p, ref)
		if err != nil {
			return nil, err
		}
		if base != nil {
			all[ref] = base
		}
		p = rest
	}
	if len(p) > 0 {
		return nil, errMalformed
	}
	return all, nil
}
