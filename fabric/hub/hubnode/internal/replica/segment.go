package replica

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/consensus"
	"github.com/spokefs/spokefs/storage"
)

const segmentVersion = 1

// Header says where a stream stands after one segment. The newest is all that a shipper or a follower needs to go on.
type Header struct {
	Version int    `json:"version"`
	Number  uint64 `json:"number"` // from 1 on
	// AsOf is a time before which every acknowledged change is in the stream.
	AsOf time.Time `json:"as_of"`

	// Origin is the base since which the stream has no gap, and Base the newest one. Both are zero if LeftOut is set.
	Origin Base `json:"origin,omitzero"`
	Base   Base `json:"base,omitzero"`
	// LeftOut says why a residency rule keeps the namespace from the replica.
	LeftOut string `json:"left_out,omitempty"`

	// Needs is the index that a state must have applied before this segment, and Reaches that of the last command so far.
	Needs   uint64 `json:"needs"`
	Reaches uint64 `json:"reaches"`
	// Last is the last entry that was read from the log, with or without commands.
	Last consensus.EntryID `json:"last"`
	// Ahead is the newest entry that the origin may have, since the log goes on while a checkpoint is taken.
	Ahead consensus.EntryID `json:"ahead"`

	Swept time.Time `json:"swept,omitzero"` // when the two buckets were last compared
	Leader
}

// Leader is what a standby must know of the node that shipped a segment.
type Leader struct {
	Term           fabric.Term `json:"term"`
	ClusterVersion uint32      `json:"cluster_version"`
	// StopsWithin is how long after a claim it and its spokes can still serve. 0 means that there is no bound.
	StopsWithin time.Duration `json:"stops_within_ns,omitempty"`
	// Standby is the address at which its spokes expect the standby, and Lease is theirs.
	Standby string        `json:"standby,omitempty"`
	Lease   time.Duration `json:"lease_ns,omitempty"`
}

// Base is a backup of a group's state.
type Base struct {
	Name string `json:"name"`
	Next uint64 `json:"next"` // the first segment that it may lack
}

// Usable reports whether a state can be built from the stream.
func (h *Header) Usable() bool { return h.Base.Name != "" }

// segment is a piece of a group's log.
type segment struct {
	Header
	indexes  []uint64 // of each command
	commands [][]byte
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (s *segment) encode() []byte {
	s.Version = segmentVersion
	p, _ := json.Marshal(&s.Header) // strings, numbers and present times cannot fail
	p = append(p, '\n')
	for i, c := range s.commands {
		p = binary.AppendUvarint(p, s.indexes[i])
		p = binary.AppendUvarint(p, uint64(len(c)))
		p = append(p, c...)
	}
	return binary.BigEndian.AppendUint32(p, crc32.Checksum(p, castagnoli))
}

// decodeSegment returns a segment whose commands share p's memory.
func decodeSegment(p []byte) (s segment, _ error) {
	end := len(p) - crc32.Size
	if end < 0 || binary.BigEndian.Uint32(p[end:]) != crc32.Checksum(p[:end], castagnoli) {
		return s, storage.ErrCorrupt
	}
	line, p, _ := bytes.Cut(p[:end], []byte("\n"))
	if json.Unmarshal(line, &s.Header) != nil {
		return s, storage.ErrCorrupt
	}
	if s.Version != segmentVersion {
		return s, fmt.Errorf("this release cannot read version %d: %w", s.Version, fabric.Unsupported)
	}
	for len(p) > 0 {
		index, n := binary.Uvarint(p)
		size, m := binary.Uvarint(p[max(n, 0):])
		if n <= 0 || m <= 0 || size > uint64(len(p)-n-m) {
			return s, storage.ErrCorrupt
		}
		p = p[n+m:]
		s.indexes = append(s.indexes, index)
		s.commands = append(s.commands, p[:size])
		p = p[size:]
	}
	return s, nil
}
