package nfs4

import (
	"context"
	"strconv"
	"time"

	v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/nfs/internal/vfs"
	"github.com/spokefs/spokefs/protocols/nfs/internal/xdr"
)

// attrValues is what the attributes of one inode are made from.
type attrValues struct {
	*fabric.Attr
	in        *vfs.Object // any object of its portal; without a portal for the server's root
	cfg       *Config
	usage     fabric.Usage
	supported bitmap
}

// attrEncoders has the attributes that can be read, by number.
//
// The change attribute is the ctime, which unlike Iver moves with every unpublished write. It goes back when such writes
// are parked, so clients are promised no order.
var attrEncoders = [...]func(e *xdr.Encoder, v *attrValues){
	v4.FATTR4_SUPPORTED_ATTRS:    func(e *xdr.Encoder, v *attrValues) { encodeBitmap(e, v.supported) },
	v4.FATTR4_TYPE:               func(e *xdr.Encoder, v *attrValues) { e.Uint32(vfs.FileTypes[v.Type]) },
	v4.FATTR4_FH_EXPIRE_TYPE:     word(v4.FH4_PERSISTENT),
	v4.FATTR4_CHANGE:             func(e *xdr.Encoder, v *attrValues) { e.Uint64(uint64(v.Ctime)) },
	v4.FATTR4_SIZE:               func(e *xdr.Encoder, v *attrValues) { e.Uint64(uint64(v.Size)) },
	v4.FATTR4_LINK_SUPPORT:       word(1),
	v4.FATTR4_SYMLINK_SUPPORT:    word(1),
	v4.FATTR4_NAMED_ATTR:         word(0),
	v4.FATTR4_FSID:               putFileSystemID,
	v4.FATTR4_UNIQUE_HANDLES:     word(1),
	v4.FATTR4_LEASE_TIME:         func(e *xdr.Encoder, v *attrValues) { e.Uint32(uint32(v.cfg.Lease / time.Second)) },
	v4.FATTR4_RDATTR_ERROR:       word(0),
	v4.FATTR4_ACLSUPPORT:         word(0),
	v4.FATTR4_CANSETTIME:         word(1),
	v4.FATTR4_CASE_INSENSITIVE:   word(0),
	v4.FATTR4_CASE_PRESERVING:    word(1),
	v4.FATTR4_CHOWN_RESTRICTED:   word(1),
	v4.FATTR4_FILEHANDLE:         putHandleAttr,
	v4.FATTR4_FILEID:             func(e *xdr.Encoder, v *attrValues) { e.Uint64(v.in.FileID(v.Ino)) },
	v4.FATTR4_FILES_AVAIL:        func(e *xdr.Encoder, v *attrValues) { encodeAmount(e, v.usage.FreeInodes) },
	v4.FATTR4_FILES_FREE:         func(e *xdr.Encoder, v *attrValues) { encodeAmount(e, v.usage.FreeInodes) },
	v4.FATTR4_FILES_TOTAL:        func(e *xdr.Encoder, v *attrValues) { encodeAmount(e, v.usage.Inodes) },
	v4.FATTR4_HOMOGENEOUS:        word(1),
	v4.FATTR4_MAXFILESIZE:        func(e *xdr.Encoder, v *attrValues) { encodeAmount(e, fabric.MaxFileSize) },
	v4.FATTR4_MAXLINK:            word(fabric.MaxLinks),
	v4.FATTR4_MAXNAME:            word(fabric.MaxName),
	v4.FATTR4_MAXREAD:            func(e *xdr.Encoder, v *attrValues) { e.Uint64(uint64(v.cfg.MaxIO)) },
	v4.FATTR4_MAXWRITE:           func(e *xdr.Encoder, v *attrValues) { e.Uint64(uint64(v.cfg.MaxIO)) },
	v4.FATTR4_MODE:               func(e *xdr.Encoder, v *attrValues) { e.Uint32(uint32(v.Mode)) },
	v4.FATTR4_NO_TRUNC:           word(1),
	v4.FATTR4_NUMLINKS:           func(e *xdr.Encoder, v *attrValues) { e.Uint32(v.Nlink) },
	v4.FATTR4_OWNER:              func(e *xdr.Encoder, v *attrValues) { encodeNumericName(e, v.UID) },
	v4.FATTR4_OWNER_GROUP:        func(e *xdr.Encoder, v *attrValues) { encodeNumericName(e, v.GID) },
	v4.FATTR4_RAWDEV:             func(e *xdr.Encoder, v *attrValues) { e.Uint64(v.Rdev) },
	v4.FATTR4_SPACE_AVAIL:        func(e *xdr.Encoder, v *attrValues) { encodeAmount(e, v.usage.FreeBytes) },
	v4.FATTR4_SPACE_FREE:         func(e *xdr.Encoder, v *attrValues) { encodeAmount(e, v.usage.FreeBytes) },
	v4.FATTR4_SPACE_TOTAL:        func(e *xdr.Encoder, v *attrValues) { encodeAmount(e, v.usage.Bytes) },
	v4.FATTR4_SPACE_USED:         func(e *xdr.Encoder, v *attrValues) { encodeAmount(e, v.Used) },
	v4.FATTR4_TIME_ACCESS:        func(e *xdr.Encoder, v *attrValues) { encodeTime(e, v.Atime) },
	v4.FATTR4_TIME_CREATE:        func(e *xdr.Encoder, v *attrValues) { encodeTime(e, v.Btime) },
	v4.FATTR4_TIME_DELTA:         func(e *xdr.Encoder, v *attrValues) { encodeTime(e, 1) },
	v4.FATTR4_TIME_METADATA:      func(e *xdr.Encoder, v *attrValues) { encodeTime(e, v.Ctime) },
	v4.FATTR4_TIME_MODIFY:        func(e *xdr.Encoder, v *attrValues) { encodeTime(e, v.Mtime) },
	v4.FATTR4_MOUNTED_ON_FILEID:  putMountedOn,
	v4.FATTR4_SUPPATTR_EXCLCREAT: func(e *xdr.Encoder, v *attrValues) { encodeBitmap(e, settableAttrs) },
	v4.FATTR4_CLONE_BLKSIZE:      word(1),
	v4.FATTR4_CHANGE_ATTR_TYPE:   word(uint32(v4.NFS4_CHANGE_TYPE_IS_UNDEFINED)),
	attrXattrSupport:             word(1),
}

var (
	writeOnlyAttrs = bitmapOf(v4.FATTR4_TIME_ACCESS_SET, v4.FATTR4_TIME_MODIFY_SET)
	settableAttrs  = bitmapOf(v4.FATTR4_SIZE, v4.FATTR4_MODE, v4.FATTR4_OWNER, v4.FATTR4_OWNER_GROUP,
		v4.FATTR4_TIME_ACCESS_SET, v4.FATTR4_TIME_MODIFY_SET)
	usageAttrs = bitmapOf(v4.FATTR4_FILES_AVAIL, v4.FATTR4_FILES_FREE, v4.FATTR4_FILES_TOTAL,
		v4.FATTR4_SPACE_AVAIL, v4.FATTR4_SPACE_FREE, v4.FATTR4_SPACE_TOTAL)
	// supportedAttrs is by minor version.
	supportedAttrs = [...]bitmap{1: attrsUpTo(v4.FATTR4_FS_CHARSET_CAP), 2: attrsUpTo(attrXattrSupport)}
)

func attrsUpTo(last int) bitmap {
	b := writeOnlyAttrs
	for attr, encode := range attrEncoders[:last+1] {
		if encode != nil {
			b.add(attr)
		}
	}
	return b
}

// word returns the encoder of a constant.
func word(value uint32) func(*xdr.Encoder, *attrValues) {
	return func(e *xdr.Encoder, _ *attrValues) { e.Uint32(value) }
}

// putFileSystemID tells the portals of one namespace apart, since a file has another handle in each.
func putFileSystemID(e *xdr.Encoder, v *attrValues) {
	e.Uint64(v.in.FSID)
	if v.in.Portal == nil {
		e.Uint64(0)
	} else {
		e.Uint64(nameNumber(v.in.Portal.Name()))
	}
}

func putHandleAttr(e *xdr.Encoder, v *attrValues) {
	if v.in.Portal == nil {
		e.Text(rootHandle)
		return
	}
	h := v.in.Portal.Handle(v.Ino)
	e.Opaque(h[:])
}

// putMountedOn gives a portal's root the number of its entry in the server's root.
func putMountedOn(e *xdr.Encoder, v *attrValues) {
	if v.in.Portal != nil && v.Ino == v.in.FS.Root() {
		e.Uint64(nameNumber(v.in.Portal.Name()))
	} else {
		e.Uint64(uint64(v.Ino))
	}
}

func encodeAmount(e *xdr.Encoder, n int64) { e.Uint64(uint64(max(n, 0))) }

// encodeNumericName appends a user or a group as a decimal number, which needs no ID mapping at the client.
func encodeNumericName(e *xdr.Encoder, id uint32) {
	var digits [10]byte
	e.Opaque(strconv.AppendUint(digits[:0], uint64(id), 10))
}

func encodeTime(e *xdr.Encoder, t fabric.Time) {
	at := time.Unix(0, int64(t))
	e.Uint64(uint64(at.Unix()))
	e.Uint32(uint32(at.Nanosecond()))
}

func checkReadable(want bitmap) error {
	if want.meets(writeOnlyAttrs) {
		return fabric.Invalid
	}
	return nil
}

// putAttrs appends a fattr4 with the supported ones of the wanted attributes, which have passed checkReadable.
func (c *compound) putAttrs(ctx context.Context, e *xdr.Encoder, in *vfs.Object, a *fabric.Attr, want bitmap) (err error) {
	v := attrValues{Attr: a, in: in, cfg: &c.s.cfg, supported: supportedAttrs[c.minor]}
	if want.meets(usageAttrs) && in.Portal != nil {
		if v.usage, err = fabric.StatFSAt(ctx, in.FS, a.Ino); err != nil {
			return err
		}
	}
	want = want.and(v.supported)
	encodeBitmap(e, want)
	lengthAt := e.Reserve()
	for attr := range want.all {
		attrEncoders[attr](e, &v)
	}
	e.Set(lengthAt, uint32(len(e.Buf)-lengthAt-4))
	return nil
}
