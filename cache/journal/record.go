package journal

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/spokefs/spokefs/fabric"
)

// Type is the kind of a record. Values are part of the format.
type Type uint8

// The record types. 17 to 31 are reserved for changes of names.
const (
	Write     Type = 1  // Len bytes at Off
	Truncate  Type = 2  // the size is Off
	Punch     Type = 3  // Len bytes at Off are a hole
	Published Type = 4  // the hub has this file's records up to Seq, as version Base
	synced    Type = 5  // all records up to Seq were durable before this was written
	Promised  Type = 6  // this file's records up to Seq were acknowledged as durable
	Step      Type = 16 // a deferred op of Len bytes; Ino is 0 here and in its Published record
)

// Record describes one journal entry, without its data.
type Record struct {
	Type Type
	Ino  fabric.Ino
	Base uint64 // the inode's change attribute when W was taken, or after the last publish; a Step's queue
	Off  int64
	Len  int64
	Seq  uint64      // grows with each record of the journal; set by Append, except for Published and Promised
	At   fabric.Time // the file's mtime after the change
	// LockedIn identifies the session in which the change was made, if the node held an exclusive lock. Otherwise it is 0.
	LockedIn uint32
	// History is the namespace's history when the change was made, or 0 in a record of an earlier release.
	History uint64
}

// Layout of a record's header, little endian: magic 4, version 1, type 1, reserved 2, ino 8, base 8,
// off 8, len 8, seq 8, at 8, history 8, reserved 8, CRC32C of the data 4, locked in 4, CRC32C of the head 4.
const (
	headLen = 84
	magic   = 0x4c4a4b53 // "SKJL"
	version = 3          // 1 has no synced, 2 no Promised and Step; both are read
	// versionApart marks the head of a Write whose data lies in a data file. The reserved fields say where.
	versionApart = 4
	// MaxData bounds the data of one record, in bytes.
	MaxData = 4 << 20
	suffix  = ".journal"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func dataLen(r *Record) int64 {
	if r.Type == Write || r.Type == Step {
		return r.Len
	}
	return 0
}

func encodeHead(p []byte, r *Record, sum uint32) {
	le := binary.LittleEndian
	clear(p)
	le.PutUint32(p, magic)
	p[4], p[5] = version, byte(r.Type)
	le.PutUint64(p[8:], uint64(r.Ino))
	le.PutUint64(p[16:], r.Base)
	le.PutUint64(p[24:], uint64(r.Off))
	le.PutUint64(p[32:], uint64(r.Len))
	le.PutUint64(p[40:], r.Seq)
	le.PutUint64(p[48:], uint64(r.At))
	le.PutUint64(p[56:], r.History)
	le.PutUint32(p[72:], sum)
	le.PutUint32(p[76:], r.LockedIn)
	sealHead(p)
}

func headSum(p []byte) uint32 { return crc32.Checksum(p[:headLen-4], castagnoli) }

func isSealed(p []byte) bool { return binary.LittleEndian.Uint32(p[headLen-4:]) == headSum(p) }

func sealHead(p []byte) { binary.LittleEndian.PutUint32(p[headLen-4:], headSum(p)) }

// splitHead makes a Write's head refer to a data file.
func splitHead(p []byte, to dataPlace) {
	p[4], p[6] = versionApart, byte(to.file)
	binary.LittleEndian.PutUint64(p[64:], uint64(to.at))
	sealHead(p)
}

// joinHead undoes splitHead. It leaves any other head as it is, also a damaged one.
func joinHead(p []byte) (_ dataPlace, wasApart bool) {
	at := dataPlace{int(p[6]), int64(binary.LittleEndian.Uint64(p[64:]))}
	isSplit := p[4] == versionApart && Type(p[5]) == Write && isSealed(p)
	isValidFile := at.file >= 1 && at.file <= maxDataFiles
	isValidOffset := at.at >= 0 && at.at <= fabric.MaxFileSize/2
	if !isSplit || !isValidFile || !isValidOffset {
		return dataPlace{}, false
	}
	p[4], p[6] = version, 0
	clear(p[64:72])
	sealHead(p)
	return at, true
}

func decodeHead(p []byte) (r Record, sum uint32, ok bool) {
	le := binary.LittleEndian
	isKnownVersion := p[4] >= 1 && p[4] <= version
	if le.Uint32(p) != magic || !isKnownVersion || !isSealed(p) {
		return r, 0, false
	}
	r = Record{
		Type: Type(p[5]), Ino: fabric.Ino(le.Uint64(p[8:])), Base: le.Uint64(p[16:]),
		Off: int64(le.Uint64(p[24:])), Len: int64(le.Uint64(p[32:])), Seq: le.Uint64(p[40:]), At: fabric.Time(le.Uint64(p[48:])),
		History: le.Uint64(p[56:]), LockedIn: le.Uint32(p[76:]),
	}
	isKnownType := r.Type >= Write && r.Type <= Promised || r.Type == Step
	isValidRange := r.Off >= 0 && r.Len >= 0 && dataLen(&r) <= MaxData
	return r, le.Uint32(p[72:]), isKnownType && isValidRange
}
