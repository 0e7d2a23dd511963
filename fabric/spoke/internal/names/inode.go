package names

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/prefetch"
)

// Inode is the record of one inode. The table owns its state; the exported fields say how this node uses the inode.
type Inode struct {
	Ino  fabric.Ino
	File *dirty.File // nil until the first local write

	Opens             int  // open files here
	Opened            bool // an open has succeeded since the last close
	OpenReported      bool // a recall ack told the hub that the file is open here
	WriterOpen        bool // since the last open began, a grant has found the file open at its last writer
	ReadElsewhere     bool // another node had the file open when this one last got W
	Pin               Pin
	Conflict          bool   // a directory in which a deferred op may have been parked or skipped; the next Sync reports it
	Parks             uint64 // how often local writes were parked
	Fences            uint64 // how often its opens have been made to fail for good
	ReadsDuringRecall uint64 // counts the reads that began while a right was being given back
	Company           Company

	state     namespace.Inode // as the hub has it; if Partial, content or xattrs are missing
	validity  validity
	unchecked bool // state was valid when a term ended, and is still to be checked
	ownership ownership
	origin    origin

	older, newer *Inode // in the order of use
	payload      int    // its part of Table.payload

	parent     fabric.Ino // where it was last found; see NoteName
	name       string     // and by which name
	namedAt    uint64     // state.Iver then
	kind       prefetch.Kind
	lookupWait *OpenWait // nil once the file has been opened
}

// Company is what the hub has said about other nodes with the newest grant of W, as in rights.Grant.
type Company struct {
	Level   rights.Company
	Polls   uint64
	Noticed *fabric.Instant // since when it has cost round trips without a new check
}

// validity says what an inode's cached state may be used for.
type validity uint8

const (
	stateOutdated validity = iota // only as a hint
	stateValid                    // for everything, as long as R or W covers it
	// stateRecalled lasts while R is being given back. Reads keep using the state until the ack, because a kernel makes the
	// invalidation wait for them.
	stateRecalled
)

// Pin says why the hub keeps an inode without a name alive for this session.
type Pin uint8

// The reasons for a pin.
const (
	NotPinned     Pin = iota
	PinnedOrphan      // until it is closed here
	PinnedTmpfile     // it was created without a name, and waits for Replace or Discard
)

// ownership says what the node knows of other nodes' use of an inode. It lasts as long as W does.
type ownership uint8

const (
	mayBeShared      ownership = iota
	notOpenElsewhere           // W came with rights.Sole
	neverShared                // a deferred op has created it
)

// origin says where a directory comes from.
type origin uint8

const (
	foundAtHub origin = iota
	madeHere          // by this process
	justMade          // by this process at the hub, and D has not been granted on it since
)

// State returns the inode as the hub last reported it. The caller must not change it.
func (n *Inode) State() *namespace.Inode { return &n.state }

// IsValid reports whether the state is current as long as a right covers it. n may be nil.
func (n *Inode) IsValid() bool { return n != nil && n.validity == stateValid }

// IsWhole is IsValid for a state with its content and xattrs.
func (n *Inode) IsWhole() bool { return n.IsValid() && !n.state.Partial }

// IsDir reports whether the inode is known to be a directory. n may be nil.
func (n *Inode) IsDir() bool { return n != nil && n.state.Type == fabric.TypeDir }

// IsPrivate reports whether a deferred op has created the inode, and no other node has seen it.
func (n *Inode) IsPrivate() bool { return n.ownership == neverShared }

// IsClosedElsewhere reports whether the hub has confirmed, with W, that no other node has the file open.
func (n *Inode) IsClosedElsewhere() bool { return n.ownership == notOpenElsewhere }

// IsMadeHere reports whether this process is known to have created the inode. n may be nil.
func (n *Inode) IsMadeHere() bool { return n != nil && (n.origin != foundAtHub || n.IsPrivate()) }

// IsDirty reports whether the file has writes that are not published.
func (n *Inode) IsDirty() bool { return n.File != nil && !n.File.Clean() }

// IsIdle reports whether a file is neither open nor has changes that are unpublished or under way.
func (n *Inode) IsIdle() bool {
	return !n.isKept() && (n.File == nil || n.File.Idle())
}

// isKept reports whether the hub keeps the inode alive for this node, even without a name.
func (n *Inode) isKept() bool { return n.Opens > 0 || n.Pin != NotPinned }

// IsServable reports whether the state may be returned to clients, given a right. Only the hub knows whether an unlinked inode
// still exists, unless it is open or pinned here. n may be nil.
func (n *Inode) IsServable() bool {
	return n.IsValid() && (n.state.Nlink > 0 || n.isKept())
}

// Invalidate makes the next request ask the hub. Reads during a recall go on. n may be nil.
func (n *Inode) Invalidate() {
	if n.IsValid() {
		n.validity = stateOutdated
	}
}

// PinOrphan records that the hub keeps the unlinked inode alive for this session.
func (n *Inode) PinOrphan() { n.Pin = max(n.Pin, PinnedOrphan) }

// Version returns the file's current content, including unpublished writes.
func (n *Inode) Version() content.Version {
	if n.IsDirty() {
		return n.File.Content()
	}
	return content.Version{Base: n.state.Content, Size: n.state.Content.Size}
}
