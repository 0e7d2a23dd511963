package web

import (
	"crypto/rand"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/webdav"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/internal/userfs"
)

const (
	maxLocks, maxUserLocks = 8192, 512
	maxLockOwner           = 4096 // bytes of XML
	maxLockSeconds         = 3600
)

var errTooManyLocks = errors.New("too many locks, or the description of the owner is too long")

// lockTable has a node's WebDAV locks, which are exclusive. They bind only the WebDAV clients of that node, and end with
// its process. Unlike the table of package webdav it has limits and owners, and its tokens cannot be guessed.
type lockTable struct {
	mu  sync.Mutex // guards all
	all []davLock
}

type davLock struct {
	webdav.LockDetails
	token, user string
	expires     time.Time
}

func isBelow(name, dir string) bool { return strings.HasPrefix(name, strings.TrimSuffix(dir, "/")+"/") }

// covers reports whether the lock applies to a path.
func (l *davLock) covers(name string) bool {
	return name == l.Root || !l.ZeroDepth && isBelow(name, l.Root)
}

// enter locks the table and drops the expired locks. It returns the function that unlocks it.
func (t *lockTable) enter(now time.Time) func() {
	t.mu.Lock()
	t.all = slices.DeleteFunc(t.all, func(l davLock) bool { return !now.Before(l.expires) })
	return t.mu.Unlock
}

// check returns Locked if a path has a lock that is not the user's or not among tokens. With tree, so it does for the locks
// below the path and that of its directory.
func (t *lockTable) check(name string, tree bool, user string, tokens []string) error {
	defer t.enter(time.Now())()
	for _, l := range t.all {
		applies := l.covers(name) || tree && (isBelow(l.Root, name) || l.Root == path.Dir(name))
		if applies && (l.user != user || !slices.Contains(tokens, l.token)) {
			return userfs.Refusal(fabric.Locked, "a WebDAV client of "+l.user+" has a lock, and the request does not have its token")
		}
	}
	return nil
}

// has reports whether the lock with that token applies to a path, or to its directory.
func (t *lockTable) has(name, token string) bool {
	defer t.enter(time.Now())()
	return slices.ContainsFunc(t.all, func(l davLock) bool { return l.token == token && (l.covers(name) || l.Root == path.Dir(name)) })
}

// drop ends the locks at and below a path that is gone.
func (t *lockTable) drop(name string) {
	defer t.enter(time.Now())()
	t.all = slices.DeleteFunc(t.all, func(l davLock) bool { return l.Root == name || isBelow(l.Root, name) })
}

// grantedTimeout returns the Timeout header that we grant for the one that was asked for.
func grantedTimeout(asked string) string {
	first, _, _ := strings.Cut(asked, ",")
	seconds, err := strconv.Atoi(strings.TrimPrefix(strings.TrimSpace(first), "Second-"))
	if err != nil || seconds < 1 || seconds > maxLockSeconds {
		seconds = maxLockSeconds
	}
	return fmt.Sprint("Second-", seconds)
}

// userLocks is the table as one request sees it. It implements webdav.LockSystem.
type userLocks struct {
	*lockTable
	user string
	// creates is false for a request that has been checked, around which package webdav would put a lock of its own.
	creates bool
}

// Create implements webdav.LockSystem.
func (u userLocks) Create(now time.Time, d webdav.LockDetails) (string, error) {
	if !u.creates {
		return "", nil
	}
	defer u.enter(now)()
	d.Root = path.Clean("/" + d.Root)
	lock, own := davLock{d, newLockToken(), u.user, now.Add(d.Duration)}, 0
	for _, l := range u.all {
		if l.covers(d.Root) || lock.covers(l.Root) {
			return "", webdav.ErrLocked
		}
		if l.user == u.user {
			own++
		}
	}
	if len(u.all) >= maxLocks || own >= maxUserLocks || len(d.OwnerXML) > maxLockOwner {
		return "", errTooManyLocks
	}
	u.all = append(u.all, lock)
	return lock.token, nil
}

// newLockToken returns a URN with a random UUID.
func newLockToken() string {
	var b [16]byte
	rand.Read(b[:])
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return fmt.Sprintf("urn:uuid:%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

func (u userLocks) indexLocked(token string) int {
	return slices.IndexFunc(u.all, func(l davLock) bool { return l.token == token && l.user == u.user })
}

// Refresh implements webdav.LockSystem.
func (u userLocks) Refresh(now time.Time, token string, duration time.Duration) (webdav.LockDetails, error) {
	defer u.enter(now)()
	i := u.indexLocked(token)
	if i < 0 {
		return webdav.LockDetails{}, webdav.ErrNoSuchLock
	}
	u.all[i].Duration, u.all[i].expires = duration, now.Add(duration)
	return u.all[i].LockDetails, nil
}

// Unlock implements webdav.LockSystem.
func (u userLocks) Unlock(now time.Time, token string) error {
	defer u.enter(now)()
	i := u.indexLocked(token)
	if i < 0 {
		return webdav.ErrNoSuchLock
	}
	u.all = slices.Delete(u.all, i, i+1)
	return nil
}

// Confirm is not used: evaluateIf has dealt with the If header.
func (u userLocks) Confirm(time.Time, string, string, ...webdav.Condition) (func(), error) {
	return nil, webdav.ErrConfirmationFailed
}
