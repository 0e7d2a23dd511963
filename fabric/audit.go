package fabric

import "net/netip"

// Origin says who is behind a request, for the access audit. It is immutable.
type Origin struct {
	Protocol string
	User     string     // a user's name or an S3 access key, if the protocol has either
	UID      uint32     // as the client gave it, before squashing
	Client   netip.Addr // zero for a process on this machine
}

// The actions of an Access.
const (
	ActionRead    = "read"  // a file was opened for reading
	ActionWrite   = "write" // a file was opened for writing, truncated or replaced
	ActionList    = "list"
	ActionCreate  = "create"
	ActionDelete  = "delete"
	ActionRename  = "rename"
	ActionLink    = "link"
	ActionSetAttr = "setattr" // including extended attributes
	// These are recorded only when they are refused.
	ActionLookup  = "lookup"
	ActionConnect = "connect" // to a portal
	// ActionGap is no access, but says that some are not recorded.
	ActionGap = "gap"
)

// Access is one use of a path through a portal with Policy.Audit.
type Access struct {
	Origin *Origin
	Portal string
	Action string
	// Path is absolute in the namespace. If the node does not know the name of an inode in it, it begins at that inode
	// instead, with "#" and its number.
	Path    string
	To      string // the new path of a rename or link
	Ino     Ino    // 0 if unknown
	Refused string // why, or empty
	// Uncertain is set if the caller was told that the change may or may not have been made.
	Uncertain bool
}

// AccessRecorder is an optional interface of a Portal, for what a front end knows without calling an FS.
type AccessRecorder interface {
	// RecordAccess adds a refusal or a gap to the access audit, if the portal has one. path is relative to the portal's root.
	RecordAccess(who Origin, action, path, why string)
}

// RecordAccess calls p.RecordAccess if p is an AccessRecorder.
func RecordAccess(p Portal, who Origin, action, path, why string) {
	if r, ok := p.(AccessRecorder); ok {
		r.RecordAccess(who, action, path, why)
	}
}
