package nfs

import (
	"context"
	"strconv"
	"time"

	v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"github.com/spokefs/spokefs/fabric"
)

// attrValues is what the attributes of one inode are made from.
type attrValues struct {
	*fabric.Attr
	in        *object // any object of its portal; without a portal for the server's root
	cfg       *Config
	usage     fabric.Usage
	supported bitmap
}

// attrEncoders has the attributes that can be read, by number.
//
// The change attribute is the ctime, which unlike Iver moves with every unpublished write. It goes back when such writes
// are parked, so clients are promised no order.
var attrEncoders = [...]func(e *enc, v *attrValues){
	v4.FATTR4_SUPPORTED_ATTRS:    func(e *enc, v *attrValues) { e.bitmap(v.supported) },
	v4.FATTR4_TYPE:               func(e *enc, v *attrValues) { e.u32(ftypes[v.Type]) },
	v4.FATTR4_FH_EXPIRE_TYPE:     word(v4.FH4_PERSISTENT),
	v4.FATTR4_CHANGE:             func(e *enc, v *attrValues) { e.u64(uint64(v.Ctime)) },
	v4.FATTR4_SIZE:               func(e *enc, v *attrValues) { e.u64(uint64(v.Size)) },
	v4.FATTR4_LINK_SUPPORT:       word(1),
	v4.FATTR4_SYMLINK_SUPPORT:    word(1),
	v4.FATTR4_NAMED_ATTR:         word(0),
	v4.FATTR4_FSID:               putFileSystemID,
	v4.FATTR4_UNIQUE_HANDLES:     word(1),
	v4.FATTR4_LEASE_TIME:         func(e *enc, v *attrValues) { e.u32(uint32(v.cfg.Lease / time.Second)) },
	v4.FATTR4_RDATTR_ERROR:       word(0),
	v4.FATTR4_ACLSUPPORT:         word(0),
	v4.FATTR4_CANSETTIME:         word(1),
	v4.FATTR4_CASE_INSENSITIVE:   word(0),
	v4.FATTR4_CASE_PRESERVING:    word(1),
	v4.FATTR4_CHOWN_RESTRICTED:   word(1),
	v4.FATTR4_FILEHANDLE:         putHandleAttr,
	v4.FATTR4_FILEID:             func(e *enc, v *attrValues) { e.u64(uint64(v.Ino)) },
	v4.FATTR4_FILES_AVAIL:        func(e *enc, v *attrValues) { e.amount(v.usage.FreeInodes) },
	v4.FATTR4_FILES_FREE:         func(e *enc, v *attrValues) { e.amount(v.usage.FreeInodes) },
	v4.FATTR4_FILES_TOTAL:        func(e *enc, v *attrValues) { e.amount(v.usage.Inodes) },
	v4.FATTR4_HOMOGENEOUS:        word(1),
	v4.FATTR4_MAXFILESIZE:        func(e *enc, v *attrValues) { e.amount(fabric.MaxFileSize) },
	v4.FATTR4_MAXLINK:            word(fabric.MaxLinks),
	v4.FATTR4_MAXNAME:            word(fabric.MaxName),
	v4.FATTR4_MAXREAD:            func(e *enc, v *attrValues) { e.u64(uint64(v.cfg.MaxIO)) },
	v4.FATTR4_MAXWRITE:           func(e *enc, v *attrValues) { e.u64(uint64(v.cfg.MaxIO)) },
	v4.FATTR4_MODE:               func(e *enc, v *attrValues) { e.u32(uint32(v.Mode)) },
	v4.FATTR4_NO_TRUNC:           word(1),
	v4.FATTR4_NUMLINKS:           func(e *enc, v *attrValues) { e.u32(v.Nlink) },
	v4.FATTR4_OWNER:              func(e *enc, v *attrValues) { e.numericName(v.UID) },
	v4.FATTR4_OWNER_GROUP:        func(e *enc, v *attrValues) { e.numericName(v.GID) },
	v4.FATTR4_RAWDEV:             func(e *enc, v *attrValues) { e.u64(v.Rdev) },
	v4.FATTR4_SPACE_AVAIL:        func(e *enc, v *attrValues) { e.amount(v.usage.FreeBytes) },
	v4.FATTR4_SPACE_FREE:         func(e *enc, v *attrValues) { e.amount(v.usage.FreeBytes) },
	v4.FATTR4_SPACE_TOTAL:        func(e *enc, v *attrValues) { e.amount(v.usage.Bytes) },
	v4.FATTR4_SPACE_USED:         func(e *enc, v *attrValues) { e.amount(v.Used) },
	v4.FATTR4_TIME_ACCESS:        func(e *enc, v *attrValues) { e.time4(v.Atime) },
	v4.FATTR4_TIME_CREATE:        func(e *enc, v *attrValues) { e.time4(v.Btime) },
	v4.FATTR4_TIME_DELTA:         func(e *enc, v *attrValues) { e.time4(1) },
	v4.FATTR4_TIME_METADATA:      func(e *enc, v *attrValues) { e.time4(v.Ctime) },
	v4.FATTR4_TIME_MODIFY:        func(e *enc, v *attrValues) { e.time4(v.Mtime) },
	v4.FATTR4_MOUNTED_ON_FILEID:  putMountedOn,
	v4.FATTR4_SUPPATTR_EXCLCREAT: func(e *enc, v *attrValues) { e.bitmap(settableAttrs) },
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
func word(value uint32) func(*enc, *attrValues) {
	return func(e *enc, _ *attrValues) { e.u32(value) }
}

// putFileSystemID tells the portals of one namespace apart, since a file has another handle in each.
func putFileSystemID(e *enc, v *attrValues) {
	e.u64(v.in.fsid)
	if v.in.portal == nil {
		e.u64(0)
	} else {
		e.u64(nameNumber(v.in.portal.Name()))
	}
}

func putHandleAttr(e *enc, v *attrValues) {
	if v.in.portal == nil {
		e.name(rootHandle)
		return
	}
	h := v.in.portal.Handle(v.Ino)
	e.opaque(h[:])
}

// putMountedOn gives a portal's root the number of its entry in the server's root.
func putMountedOn(e *enc, v *attrValues) {
	if v.in.portal != nil && v.Ino == v.in.fs.Root() {
		e.u64(nameNumber(v.in.portal.Name()))
	} else {
		e.u64(uint64(v.Ino))
	}
}

func (e *enc) amount(n int64) { e.u64(uint64(max(n, 0))) }

// numericName appends a user or a group as a decimal number, which needs no ID mapping at the client.
func (e *enc) numericName(id uint32) {
	var digits [10]byte
	e.opaque(strconv.AppendUint(digits[:0], uint64(id), 10))
}

func (e *enc) time4(t fabric.Time) {
	at := time.Unix(0, int64(t))
	e.u64(uint64(at.Unix()))
	e.u32(uint32(at.Nanosecond()))
}

func checkReadable(want bitmap) error {
	if want.meets(writeOnlyAttrs) {
		return fabric.Invalid
	}
	return nil
}

// putAttrs appends a fattr4 with the supported ones of the wanted attributes, which have passed checkReadable.
func (c *compound) putAttrs(ctx context.Context, e *enc, in *object, a *fabric.Attr, want bitmap) (err error) {
	v := attrValues{Attr: a, in: in, cfg: &c.s.cfg, supported: supportedAttrs[c.minor]}
	if want.meets(usageAttrs) && in.portal != nil {
		if v.usage, err = fabric.StatFSAt(ctx, in.fs, a.Ino); err != nil {
			return err
		}
	}
	want = want.and(v.supported)
	e.bitmap(want)
	lengthAt := e.reserve()
	for attr := range want.all {
		attrEncoders[attr](e, &v)
	}
	e.set(lengthAt, uint32(len(e.p)-lengthAt-4))
	return nil
}
