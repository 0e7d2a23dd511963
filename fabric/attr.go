package fabric

import "time"

// Ino identifies an inode for ever. The lower 48 bits are a counter, and the upper 16 name the snapshot in which it is
// seen. Numbers are never reused. 0 means no inode.
type Ino uint64

// RootIno is the root directory of a namespace.
const RootIno Ino = 1

// Instant is a reading of one machine's CLOCK_BOOTTIME, in ns. Leases and deadlines use it instead of wall time.
type Instant int64

// Add returns the instant d after i.
func (i Instant) Add(d time.Duration) Instant { return i + Instant(d) }

// Sub returns the time from u to i.
func (i Instant) Sub(u Instant) time.Duration { return time.Duration(i - u) }

// Time is wall time in ns since the Unix epoch; it may be negative.
type Time int64

// Term is a Raft term.
type Term uint64

// Cookie is a position in a listing. Each entry has one; they grow and are never reused within a directory. 0 is the
// start, and values below FirstCookie are left to front ends for "." and "..".
type Cookie uint64

// FirstCookie is the smallest cookie of an entry.
const FirstCookie Cookie = 3

// Type is the kind of an inode.
type Type uint8

// The types of inodes. The values are part of stored formats.
const (
	TypeNone Type = iota
	TypeFile
	TypeDir
	TypeSymlink
	TypeFifo
	TypeSocket
	TypeChar
	TypeBlock
)

// Mode bits, as in POSIX, lower 12 bits.
const (
	ModeSetuid uint16 = 0o4000
	ModeSetgid uint16 = 0o2000
	ModeSticky uint16 = 0o1000
	ModePerm   uint16 = 0o777
	ModeAll    uint16 = 0o7777
)

// Attr is the attributes of an inode.
type Attr struct {
	Ino    Ino
	Type   Type
	Mode   uint16 // lower 12 bits
	UID    uint32
	GID    uint32
	Nlink  uint32
	Rdev   uint64 // devices: major<<32 | minor
	Size   int64  // in bytes; for a symlink, the length of its target
	Used   int64  // bytes of data, holes not counted
	Atime  Time
	Mtime  Time
	Ctime  Time
	Btime  Time
	Iver   uint64 // the change attribute, which grows with each change
	Parent Ino    // directories only
	Tree   Ino    // the directory whose quota it counts against, or 0
	// Fresh is how long from now a client may cache these attributes.
	Fresh time.Duration
}

// Version is what NFS calls pre-operation attributes.
type Version struct {
	Iver  uint64
	Size  int64
	Mtime Time
	Ctime Time
}

// Version returns the part of a that Change.Before holds.
func (a *Attr) Version() Version {
	return Version{Iver: a.Iver, Size: a.Size, Mtime: a.Mtime, Ctime: a.Ctime}
}

// Change describes atomically what an operation did to one inode, like NFSv3's wcc_data.
type Change struct {
	Before Version
	After  Attr
}

// SetBits says which fields of a SetAttr count.
type SetBits uint16

// The bits of SetAttr.Set. A "now" bit uses the hub's time and needs only write permission.
const (
	SetMode SetBits = 1 << iota
	SetUID
	SetGID
	SetSize
	SetAtime
	SetMtime
	SetAtimeNow
	SetMtimeNow
	// SetGuard: fail with Precondition unless the ctime is Guard (NFSv3 SETATTR).
	SetGuard
	// SetKillPriv clears setuid, and setgid if the group may execute, as a write by a non-root user does.
	SetKillPriv
)

// SetAttr is a change of attributes; fields without their bit are ignored.
type SetAttr struct {
	Set   SetBits
	Mode  uint16
	UID   uint32
	GID   uint32
	Size  int64
	Atime Time
	Mtime Time
	Guard Time
}

// NodeSpec describes an inode to create. It belongs to the caller and the caller's group, or to the directory's group
// if that has the setgid bit. The caller has applied its umask.
type NodeSpec struct {
	Type   Type
	Mode   uint16
	Rdev   uint64
	Target string // symlinks
	// Verifier, if not zero, requests NFSv3's exclusive create: if the name exists with the same verifier, the create
	// succeeds.
	Verifier uint64
}

// Cond is a precondition that is checked atomically with the change that it guards.
type Cond struct {
	Absent bool   // the name must not exist
	Ino    Ino    // if not 0: the name must be this inode …
	Iver   uint64 // … and, if not 0, at this version
}

// RemoveKind says what Remove may remove.
type RemoveKind uint8

// The kinds of Remove.
const (
	RemoveFile RemoveKind = iota // unlink: IsDir for a directory
	RemoveDir                    // rmdir: NotDir for anything else
	RemoveAny                    // whichever it is; a directory must be empty
)

// RenameMode says what Rename does with a target that exists.
type RenameMode uint8

// The modes of Rename.
const (
	RenameReplace RenameMode = iota
	RenameNoReplace
	RenameExchange // the two names swap their inodes; both must exist
)

// XattrMode says what SetXattr expects.
type XattrMode uint8

// The modes of SetXattr.
const (
	XattrAny     XattrMode = iota
	XattrCreate            // Exist if it is there
	XattrReplace           // NoXattr if it is not
)

// Perm is a set of permissions, as access(2) has them.
type Perm uint8

// The permissions.
const (
	PermExec Perm = 1 << iota
	PermWrite
	PermRead
)

// OpenMode is a set of flags of Open.
type OpenMode uint8

// The flags of Open.
const (
	OpenRead OpenMode = 1 << iota
	OpenWrite
	// OpenFixed opens read-only, and shows the version at the time of Open until the File is closed.
	OpenFixed
	// OpenOwner skips the mode bits if the caller owns the file, as a creating open on FUSE and access by NFS handle
	// require.
	OpenOwner
	// OpenLazy opens a regular file for root to read, without waiting for the hub. Errors come with the first read, and
	// the file need not stay usable after it is unlinked.
	OpenLazy
	// OpenResumed continues a file that the node's previous process had open. The mode bits are not checked again, and
	// its writes fail if this process has parked any of the file.
	OpenResumed
	// OpenReclaimed continues a file that a SiteClient had open at another node, even if it has been unlinked.
	OpenReclaimed
)

// Part is a range that Clone takes from a file, which may be the target itself: Len bytes from Off, or up to the end if
// Len is -1. The clone is Invalid if the file is shorter.
type Part struct {
	Ino  Ino
	Off  int64
	Len  int64
	Cond Cond // Iver, if set, is the version that the file must have
}

// Entry is one name of a listing.
type Entry struct {
	Name   string
	Cookie Cookie
	Attr   Attr // Attr.Ino is always set; the rest is zero if Attr.Type is TypeNone
}

// Pos is where a listing starts: after a cookie or, with ByName, at a name in byte order.
type Pos struct {
	After  Cookie
	ByName bool
	At     string // the first name to show is >= At
}

// Usage is the answer to statfs. Without a quota, the limits are a nominal capacity.
type Usage struct {
	Bytes, FreeBytes   int64
	Inodes, FreeInodes int64
}
