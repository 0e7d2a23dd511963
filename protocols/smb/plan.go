package smb

import (
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/login"
)

// plan is what Samba is to serve.
type plan struct {
	accounts []account // sorted by name
	shares   []share
	problems []string // why something is left out
}

// account is a user as Samba knows it.
type account struct {
	name     string
	uid      uint32
	gids     []uint32 // the primary group first
	ntHash   string
	readOnly bool
}

// share is a mounted portal.
type share struct {
	name     string
	mount    int // the number of its mount
	readOnly bool
	uids     []uint32 // of those who may connect
	tickets  []uint32 // of the same users
	readers  []uint32 // the tickets of those who are read-only
}

// Samba's files have no way to quote text, so only names without special characters get into them. The hub accepts no
// others.
var (
	userName  = regexp.MustCompile(`^[a-z0-9_][a-z0-9_.@+-]{0,63}$`)
	shareName = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,79}$`)
	ntHash    = regexp.MustCompile(`^[0-9A-F]{32}$`)
)

// reservedShares are sections of smb.conf with a meaning of their own.
var reservedShares = []string{"global", "globals", "homes", "printers"}

// maxUID is the highest uid from which Samba can derive a Windows ID.
const maxUID = 1<<30 - 501

// shareProblem returns why a portal cannot be a share, or "".
func shareProblem(name string) string {
	if !shareName.MatchString(name) || slices.Contains(reservedShares, name) {
		return fmt.Sprintf("portal %q is not served over SMB, because Samba does not allow that name for a share", name)
	}
	return ""
}

// makePlan decides who may use which of the mounted portals.
func makePlan(users map[string]*login.User, mounts []*mount) (p plan) {
	var served []*login.User
	byUID := map[uint32]*login.User{}
	for _, name := range slices.Sorted(maps.Keys(users)) {
		u := users[name]
		if u.NTHash == "" {
			continue
		}
		if why := userProblem(u, byUID[u.UID]); why != "" {
			p.problems = append(p.problems, fmt.Sprintf("user %q cannot use SMB: %s", u.Name, why))
			continue
		}
		if byUID[u.UID] == nil {
			byUID[u.UID], served = u, append(served, u)
		}
		who := u.Cred(unsquashed)
		p.accounts = append(p.accounts, account{u.Name, who.UID, append([]uint32{who.GID}, who.Groups...), u.NTHash, u.ReadOnly})
	}
	for _, m := range mounts {
		s := share{name: m.portal.Name(), mount: m.number, readOnly: m.portal.Policy().ReadOnly}
		for _, u := range served {
			if u.Sees(m.portal, "smb") && !squashed(u, m.portal.Policy()) {
				s.uids = append(s.uids, u.UID)
			}
		}
		if len(s.uids) > 0 {
			p.shares = append(p.shares, s)
		}
	}
	return p
}

var unsquashed = fabric.Policy{NoRootSquash: true}

// squashed reports whether a portal gives a user another identity. A user has only one in Samba, and so cannot use it.
func squashed(u *login.User, p fabric.Policy) bool {
	own, there := u.Cred(unsquashed), u.Cred(p)
	return own.UID != there.UID || own.GID != there.GID
}

// userProblem returns why Samba cannot have a user, or "". twin is the user that already has the same uid, if any.
func userProblem(u, twin *login.User) string {
	switch {
	case !userName.MatchString(u.Name):
		return "Samba does not allow that name"
	case !ntHash.MatchString(u.NTHash):
		return "the hash of the SMB password is malformed"
	case u.UID == 0:
		return "Samba would let uid 0 administer it, so give the user another uid"
	case slices.ContainsFunc(u.GIDs, isTicket):
		return fmt.Sprintf("the groups from %d to %d are reserved", firstTicket, lastTicket)
	case u.UID > maxUID:
		return fmt.Sprintf("Samba needs a uid of at most %d", maxUID)
	case twin != nil && !u.SameRights(twin):
		return fmt.Sprintf("%q has the same uid with other groups, portals or rights, and Samba cannot tell them apart", twin.Name)
	}
	return ""
}
