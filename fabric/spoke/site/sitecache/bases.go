package sitecache

import (
	"encoding/binary"
	"io"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer/delta"
)

// Only a reader's node knows the file that a chunk is in. So it tells the chunk's owner the base, with the run of each piece.

// Lender returns the owner of a run as a peer that fetches nothing from the hub, or nil.
func (n namespaceSite) Lender(run cache.Run) cache.Peer {
	owner, ok := n.Owner(run).(namespacePeer)
	if !ok {
		return nil
	}
	return formerOwner(owner)
}

// maxBaseLen is more than the bytes of any encoded base.
const maxBaseLen = 64 * delta.MaxPieces

func appendBases(dst []byte, bases delta.Bases, refs []storage.Ref) []byte {
	encoded := bases.Append(nil, refs)
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(encoded)))
	dst = append(dst, encoded...)
	for _, ref := range refs {
		for _, piece := range bases[ref] {
			dst = binary.BigEndian.AppendUint64(dst, piece.Run)
		}
	}
	return dst
}

func readBases(r io.Reader, refs []storage.Ref) (delta.Bases, error) {
	var length uint32
	if err := binary.Read(r, binary.BigEndian, &length); err != nil {
		return nil, err
	}
	if int64(length) > int64(len(refs))*maxBaseLen {
		return nil, errMalformed
	}
	encoded := make([]byte, length)
	if _, err := io.ReadFull(r, encoded); err != nil {
		return nil, err
	}
	bases, err := delta.DecodeBases(encoded, refs)
	if err != nil {
		return nil, errMalformed
	}
	for _, ref := range refs {
		for i := range bases[ref] {
			if err := binary.Read(r, binary.BigEndian, &bases[ref][i].Run); err != nil {
				return nil, err
			}
		}
	}
	return bases, nil
}
