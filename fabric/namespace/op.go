package namespace

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage"
)

// Limits of commands.
const (
	MaxCommand = 1 << 20 // bytes, encoded
	MaxOps     = 1024    // in one command
	Slots      = 256     // per session
	SlotSeqs   = 32      // outstanding per slot
	MaxResult  = 512     // bytes of a result stored for a slot; a retry of a longer one gets ReadAgain
)

// Origin identifies a command by its sender and sequence number. The zero Origin is the hub itself, whose ops are
// idempotent.
type Origin struct {
	Session fabric.SessionID
	Epoch   uint64
	Slot    uint16
	Seq     uint32 // from 1 on, without gaps within a slot
}

// Command is a batch of ops. They are applied in order, and each succeeds or fails by itself.
type Command struct {
	From Origin
	Wall fabric.Time // the leader's time; Apply keeps it from going back
	Ops  []Op
}

// Op is one operation of the state machine. The set is closed: each has a row in opTable and an encoding in
// docs/formats/command.md.
type Op interface {
	opcode() Opcode
	put(w *writer)
	get(r *reader)
}

// Opcode identifies an op in its encoding. Values are never reused.
type Opcode uint8

// The opcodes. Those marked reserved have no type yet.
const (
	opMake           Opcode = 1
	opLink           Opcode = 2
	opReplace        Opcode = 3
	opRename         Opcode = 4
	opRemove         Opcode = 5
	opSetAttr        Opcode = 6
	opSetXattr       Opcode = 7
	opRemoveXattr    Opcode = 8
	opPublish        Opcode = 9
	opClone          Opcode = 10
	opCloneRange     Opcode = 11 // reserved
	opRenameExchange Opcode = 12 // free: an exchange is a mode of Rename
	opDropHold       Opcode = 13
	opLock           Opcode = 14
	opUnlock         Opcode = 15
	opTestLock       Opcode = 16
	opOpenSession    Opcode = 32
	opCloseSession   Opcode = 33
	opExpireSession  Opcode = 34
	opGrantW         Opcode = 35
	opDropW          Opcode = 36
	opReopen         Opcode = 37
	opAddInterest    Opcode = 38
	opDropInterest   Opcode = 39
	opRevoke         Opcode = 40
	opPackBegin      Opcode = 48
	opPackEnd        Opcode = 49
	opPin            Opcode = 50
	opUnpin          Opcode = 51
	opMarkBegin      Opcode = 52 // 52 to 62: collect.go
	opDoom           Opcode = 53
	opSpare          Opcode = 54
	opSweep          Opcode = 55
	opCondemn        Opcode = 56
	opRestorePacks   Opcode = 57
	opDeletePacks    Opcode = 58
	opForget         Opcode = 59
	opDropPacks      Opcode = 60
	opSetPacks       Opcode = 61
	opDrain          Opcode = 62
	opInit           Opcode = 64
	// 65 to 75: tree.go; 84 to 87: importop.go; 254: announce.go; 255: limits.go
)

// Expect is the inode that a name referred to (0 if none) when the hub recorded the op's intents. If the name has
// changed since, Apply changes nothing and returns Raced, and the hub starts over. Unchecked disables the test.
type Expect struct {
	Ino       fabric.Ino
	Unchecked bool
}

// Make creates an inode in Dir. With an empty Name it creates an unlinked file that is pinned for the session.
// WantW also requests W on it.
type Make struct {
	Dir   fabric.Ino
	Name  string
	Spec  fabric.NodeSpec
	Who   fabric.Cred
	WantW bool
	// Content and Xattrs, if set, initialize the new file.
	Content Content
	Xattrs  []Xattr
}

// Link adds a name.
type Link struct {
	Ino, Dir fabric.Ino
	Name     string
	Who      fabric.Cred
}

// Replace points Name at Ino if the name's current inode satisfies Cond.
type Replace struct {
	Ino, Dir fabric.Ino
	Name     string
	Cond     fabric.Cond
	Who      fabric.Cred
	Expect   Expect
	Holders  []fabric.SessionID // sessions that may have the replaced file open; the hub fills it in
}

// Rename moves a name.
type Rename struct {
	From     fabric.Ino
	Old      string
	To       fabric.Ino
	Name     string
	Mode     fabric.RenameMode
	Who      fabric.Cred
	Src, Dst Expect
	Holders  []fabric.SessionID // of the replaced file
}

// Remove removes a name.
type Remove struct {
	Dir     fabric.Ino
	Name    string
	Kind    fabric.RemoveKind
	Cond    fabric.Cond
	Who     fabric.Cred
	Expect  Expect
	Holders []fabric.SessionID
}

// SetAttr changes any attribute but the size, which is content and needs a Publish.
type SetAttr struct {
	Ino fabric.Ino
	Set fabric.SetAttr
	Who fabric.Cred
}

// SetXattr sets one extended attribute.
type SetXattr struct {
	Ino   fabric.Ino
	Name  string
	Value []byte
	Mode  fabric.XattrMode
	Who   fabric.Cred
}

// RemoveXattr removes one extended attribute.
type RemoveXattr struct {
	Ino  fabric.Ino
	Name string
	Who  fabric.Cred
}

// Publish makes a content the file's current one. The times are those that the spoke showed its clients, but ctime
// never goes back. The session must have W, or Base must be the inode's version. The root must be the inode's own,
// or be indexed and pinned by this session, and must cover exactly the size.
type Publish struct {
	Ino      fabric.Ino
	Base     uint64 // the newest version that the spoke knows; Ctime accounts for changes up to it
	Content  Content
	Mtime    fabric.Time
	Atime    fabric.Time // 0 leaves it unchanged
	Ctime    fabric.Time
	Changes  uint64 // by how much the spoke has advanced the change attribute; at least 1 is counted
	KillPriv bool   // drop setuid and setgid as a write does
	DropW    bool   // give W back in the same command
	// Unheld means that the session lacked W when the flush began, so Base is compared even if it has W now.
	Unheld bool
}

// Clone gives Dst a content made from other files, each of which must still be at its version.
type Clone struct {
	Dst     fabric.Ino
	Base    uint64 // Dst's iver, or 0 under W
	Content Content
	Sources []Source
	Mtime   fabric.Time
}

// DropHold ends this session's pins on unlinked inodes.
type DropHold struct{ Inos []fabric.Ino }

// Lock takes a lock for an owner at this session's node. It fails with Locked and returns the conflicting lock.
type Lock struct {
	Ino  fabric.Ino
	Lock fabric.Lock
	// Behind means that the lock is reserved for another owner that has waited for it. The hub fills it in.
	Behind bool
}

// Unlock releases the owner's locks in a range. With Ino 0 it releases all of the session's locks.
type Unlock struct {
	Ino  fabric.Ino
	Lock fabric.Lock
}

// TestLock answers as Lock would, and changes nothing.
type TestLock struct {
	Ino  fabric.Ino
	Lock fabric.Lock
}

// Source is an inode at a version.
type Source struct {
	Ino  fabric.Ino
	Iver uint64
}

// Init creates an empty namespace: its Info and the root directory. A second Init fails with Exist.
type Init struct {
	Info     Info
	UID, GID uint32
	Mode     uint16
}

// OpenSession starts a session and returns its Epoch. It expires any live session of the same Node.
type OpenSession struct {
	ID         fabric.SessionID
	Node       string   // certificate identity: spoke name and node
	SecretHash [32]byte // SHA-256 of the secret
	ReadOnly   bool
}

// CloseSession ends a session cleanly, with its W rights, pins and slots.
type CloseSession struct {
	ID    fabric.SessionID
	Epoch uint64
}

// ExpireSession fences a silent session. Its commands are refused from now on.
type ExpireSession struct {
	ID    fabric.SessionID
	Epoch uint64
}

// Reopen continues a session under its next epoch for a new process, and returns that Epoch. W rights and blob pins
// stay. Slots start over, and locks and orphan pins end.
type Reopen struct {
	ID    fabric.SessionID
	Epoch uint64 // the one that ends
}

// AddInterest records inode groups in which a session may hold R or D, before the first such grant is sent. GrantW
// adds interest by itself.
type AddInterest struct {
	Session fabric.SessionID
	Epoch   uint64
	Buckets []uint16 // fabric.Ino.Bucket
}

// DropInterest removes a session's interest in inode groups, except those in which it has W.
type DropInterest struct {
	Session fabric.SessionID
	Epoch   uint64
	Buckets []uint16
}

// GrantW logs W rights before they are sent. It returns Raced if another session has W on one of the inodes.
type GrantW struct {
	Session fabric.SessionID
	Epoch   uint64
	Inos    []fabric.Ino
}

// DropW logs the return of W rights.
type DropW struct {
	Session fabric.SessionID
	Inos    []fabric.Ino
}

// Revoke takes W from a session that cannot flush. A later publish of that session is refused if another node has
// changed the file, and the data is parked.
type Revoke struct {
	Session fabric.SessionID
	Inos    []fabric.Ino
}

// PackBegin registers a key before its PUT.
type PackBegin struct {
	Key string
}

// PackEnd indexes a finished pack's blobs, children first, and pins them for the sessions that uploaded them. An
// existing location stays unless its pack is worn, bad or condemned. An entry is skipped if it references a blob
// that is neither indexed nor earlier in Entries.
type PackEnd struct {
	Key     string
	Size    int64
	Entries []PackEntry
}

// Pin protects blobs for a session that is told that they are present. It returns Raced if one is missing.
type Pin struct {
	Session fabric.SessionID
	Epoch   uint64
	Refs    []storage.Ref
}

// Unpin removes pins.
type Unpin struct {
	Session fabric.SessionID
	Refs    []storage.Ref
}

// PackEntry is one blob in a pack.
type PackEntry struct {
	Ref      storage.Ref
	Kind     storage.Kind
	Form     storage.Form
	Off      uint32           // of the stored bytes in the object
	Len      uint32           // of the stored bytes
	Sum      uint64           // for a manifest node, the bytes of the file that it covers
	Children []storage.Ref    // for a manifest node
	For      fabric.SessionID // who uploaded it
}

func (*Make) opcode() Opcode          { return opMake }
func (*Link) opcode() Opcode          { return opLink }
func (*Replace) opcode() Opcode       { return opReplace }
func (*Rename) opcode() Opcode        { return opRename }
func (*Remove) opcode() Opcode        { return opRemove }
func (*SetAttr) opcode() Opcode       { return opSetAttr }
func (*SetXattr) opcode() Opcode      { return opSetXattr }
func (*RemoveXattr) opcode() Opcode   { return opRemoveXattr }
func (*Publish) opcode() Opcode       { return opPublish }
func (*Clone) opcode() Opcode         { return opClone }
func (*DropHold) opcode() Opcode      { return opDropHold }
func (*Lock) opcode() Opcode          { return opLock }
func (*Unlock) opcode() Opcode        { return opUnlock }
func (*TestLock) opcode() Opcode      { return opTestLock }
func (*Init) opcode() Opcode          { return opInit }
func (*OpenSession) opcode() Opcode   { return opOpenSession }
func (*CloseSession) opcode() Opcode  { return opCloseSession }
func (*ExpireSession) opcode() Opcode { return opExpireSession }
func (*GrantW) opcode() Opcode        { return opGrantW }
func (*DropW) opcode() Opcode         { return opDropW }
func (*Reopen) opcode() Opcode        { return opReopen }
func (*AddInterest) opcode() Opcode   { return opAddInterest }
func (*DropInterest) opcode() Opcode  { return opDropInterest }
func (*Revoke) opcode() Opcode        { return opRevoke }
func (*PackBegin) opcode() Opcode     { return opPackBegin }
func (*PackEnd) opcode() Opcode       { return opPackEnd }
func (*Pin) opcode() Opcode           { return opPin }
func (*Unpin) opcode() Opcode         { return opUnpin }
