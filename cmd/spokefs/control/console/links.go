package console

import (
	"crypto/rand"
	"crypto/sha256"
	"slices"
	"sync"
	"time"
)

// Limits of sign-in links.
const (
	LinkLifetime    = 15 * time.Minute
	maxLinksPerUser = 8 // a further one replaces the oldest
)

// Links holds the unused sign-in links of one hub node, in memory. The zero value is ready, and safe for concurrent use.
type Links struct {
	mu  sync.Mutex
	all []link // oldest first
}

// Holder is who a link signs in. It has the tenant, because a user's name can pass to another tenant while a link is unused.
type Holder struct {
	User, Tenant string
	// Token names the token that stands for the link at the hub. It is empty if the user does not exist yet.
	Token string
	// Invited means that an admin has made the link, and not its user.
	Invited bool
}

type link struct {
	hash    [sha256.Size]byte // of the code
	holder  Holder
	expires time.Time
}

// Issue returns the code of a new link.
func (l *Links) Issue(holder Holder, now time.Time) (code string, expires time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = slices.DeleteFunc(l.all, func(old link) bool { return !now.Before(old.expires) })
	var own []int
	for i, other := range l.all {
		if other.holder.User == holder.User && other.holder.Tenant == holder.Tenant {
			own = append(own, i)
		}
	}
	if len(own) >= maxLinksPerUser {
		l.all = slices.Delete(l.all, own[0], own[0]+1)
	}
	code, expires = rand.Text(), now.Add(LinkLifetime)
	l.all = append(l.all, link{sha256.Sum256([]byte(code)), holder, expires})
	return code, expires
}

// Redeem uses up a link, and returns its holder. ok is false if the code is unknown, used or expired.
func (l *Links) Redeem(code string, now time.Time) (holder Holder, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	hash := sha256.Sum256([]byte(code))
	i := slices.IndexFunc(l.all, func(other link) bool { return other.hash == hash && now.Before(other.expires) })
	if i < 0 {
		return Holder{}, false
	}
	holder = l.all[i].holder
	l.all = slices.Delete(l.all, i, i+1)
	return holder, true
}

// URL returns the link with a code, for the API at address. The code is in the fragment, which browsers do not send, so
// it reaches no log of a proxy.
func URL(address, code string) string { return address + "/#/sign-in?link=" + code }
