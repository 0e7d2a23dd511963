package nfs

import (
	"math"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/nfs/internal/vfs"
	"github.com/spokefs/spokefs/protocols/nfs/internal/xdr"
)

// encodeTime appends an nfstime3, whose seconds are unsigned: times before 1970 and after 2106 are cut.
func encodeTime(e *xdr.Encoder, t fabric.Time) {
	ns := min(max(int64(t), 0), math.MaxUint32*int64(time.Second))
	e.Uint32(uint32(ns / int64(time.Second)))
	e.Uint32(uint32(ns % int64(time.Second)))
}

func decodeTime(d *xdr.Decoder) fabric.Time {
	s, ns := d.Uint32(), d.Uint32()
	if ns >= uint32(time.Second) {
		d.Fail()
	}
	return fabric.Time(int64(s)*int64(time.Second) + int64(ns))
}

// encodeAttr appends a fattr3: 84 bytes.
func encodeAttr(e *xdr.Encoder, a *fabric.Attr, ids vfs.Numbering) {
	e.Uint32(vfs.FileTypes[a.Type])
	e.Uint32(uint32(a.Mode))
	e.Uint32(a.Nlink)
	e.Uint32(a.UID)
	e.Uint32(a.GID)
	e.Uint64(uint64(a.Size))
	e.Uint64(uint64(a.Used))
	e.Uint64(a.Rdev) // major and minor, as fabric has them
	e.Uint64(ids.FSID)
	e.Uint64(ids.FileID(a.Ino))
	encodeTime(e, a.Atime)
	encodeTime(e, a.Mtime)
	encodeTime(e, a.Ctime)
}

// encodePost appends a post_op_attr; a nil or empty a is none.
func encodePost(e *xdr.Encoder, a *fabric.Attr, ids vfs.Numbering) {
	if a == nil || a.Type == fabric.TypeNone {
		e.Uint32(0)
		return
	}
	e.Uint32(1)
	encodeAttr(e, a, ids)
}

// encodeWcc appends a wcc_data.
func encodeWcc(e *xdr.Encoder, c *fabric.Change, ids vfs.Numbering) {
	if c.After.Type == fabric.TypeNone {
		e.Uint64(0)
		return
	}
	e.Uint32(1)
	e.Uint64(uint64(c.Before.Size))
	encodeTime(e, c.Before.Mtime)
	encodeTime(e, c.Before.Ctime)
	encodePost(e, &c.After, ids)
}

// decodeSattr decodes a sattr3.
func decodeSattr(d *xdr.Decoder) (s fabric.SetAttr) {
	if d.Bool() {
		s.Set |= fabric.SetMode
		s.Mode = uint16(d.Uint32()) & fabric.ModeAll
	}
	if d.Bool() {
		s.Set |= fabric.SetUID
		s.UID = d.Uint32()
	}
	if d.Bool() {
		s.Set |= fabric.SetGID
		s.GID = d.Uint32()
	}
	if d.Bool() {
		s.Set |= fabric.SetSize
		// Sizes over 2^63 are refused like all that are too big.
		s.Size = int64(min(d.Uint64(), math.MaxInt64))
	}
	s.Atime = decodeSetTime(d, &s.Set, fabric.SetAtimeNow, fabric.SetAtime)
	s.Mtime = decodeSetTime(d, &s.Set, fabric.SetMtimeNow, fabric.SetMtime)
	return s
}

// decodeSetTime decodes one of sattr3's times: keep, the server's, or the client's.
func decodeSetTime(d *xdr.Decoder, set *fabric.SetBits, now, given fabric.SetBits) fabric.Time {
	switch how := d.Uint32(); how {
	case 0:
	case 1:
		*set |= now
	case 2:
		*set |= given
		return decodeTime(d)
	default:
		d.Fail()
	}
	return 0
}
