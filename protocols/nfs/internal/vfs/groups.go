package vfs

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/squash"
)

const (
	// groupTime is how long a user's groups are remembered.
	groupTime = time.Minute
	// maxGroupUsers is how many users' groups are remembered.
	maxGroupUsers = 16384
	// groupLookups is how many users are looked up at once.
	groupLookups = 8
)

// groupSource is nfs.GroupSource.
type groupSource interface {
	GroupsOf(ctx context.Context, uid uint32) ([]uint32, error)
}

// groupCache remembers the answers of a groupSource.
type groupCache struct {
	lookUp func(ctx context.Context, uid uint32) ([]uint32, error)
	log    *slog.Logger
	slots  chan struct{} // semaphore for lookups

	mu    sync.Mutex // guards users
	users map[uint32]*userGroups
}

// userGroups is one lookup. list and err may be read once ready is closed.
type userGroups struct {
	at    time.Time
	ready chan struct{}
	list  []uint32
	err   error
}

func newGroupCache(source groupSource, log *slog.Logger) *groupCache {
	if source == nil {
		return nil
	}
	return &groupCache{lookUp: source.GroupsOf, log: log, slots: make(chan struct{}, groupLookups), users: map[uint32]*userGroups{}}
}

// of returns a user's groups; an unknown user has none. If the lookup fails it returns Unavailable, so that the client
// tries again rather than being denied access.
func (c *groupCache) of(ctx context.Context, uid uint32) ([]uint32, error) {
	c.mu.Lock()
	u := c.users[uid]
	first := u == nil || time.Since(u.at) > groupTime
	if first {
		if len(c.users) >= maxGroupUsers {
			clear(c.users)
		}
		u = &userGroups{at: time.Now(), ready: make(chan struct{})}
		c.users[uid] = u
	}
	c.mu.Unlock()
	if first {
		c.fill(ctx, uid, u)
	}
	<-u.ready
	return u.list, u.err
}

func (c *groupCache) fill(ctx context.Context, uid uint32, u *userGroups) {
	defer close(u.ready)
	ctx, cancel := context.WithTimeout(ctx, fabric.Stuck)
	defer cancel()
	var err error
	select {
	case c.slots <- struct{}{}:
		u.list, err = c.lookUp(ctx, uid)
		<-c.slots
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err == nil || fabric.CodeOf(err) == fabric.NotExist {
		return
	}
	c.log.Warn("nfs: cannot look up a user's groups", "uid", uid, "err", err)
	u.err = fabric.Unavailable
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.users, uid)
}

// caller returns the credentials with which a request is carried out on an object.
func (e *Exports) caller(r *Request, o *Object) (fabric.Cred, error) {
	who := r.Who
	if who.UID == squash.Anonymous { // a file of this user would be open to every anonymous request
		return fabric.Cred{UID: squash.Anonymous, GID: squash.Anonymous, ReadOnly: true}, nil
	}
	if e.groups == nil || who.UID == 0 {
		return squash.Apply(who, &o.Policy), nil
	}
	var err error
	if who.Groups, err = e.groups.of(r.Conn.Ctx, who.UID); err != nil {
		return who, err
	}
	if who = squash.Apply(who, &o.Policy); len(who.Groups) > fabric.MaxGroups {
		who.Groups = relevantGroups(r, o, who.Groups)
	}
	return who, nil
}

// relevantGroups reduces a list to what a Cred can hold. The groups of the objects that the request has named so far
// come first.
func relevantGroups(r *Request, o *Object, all []uint32) []uint32 {
	ctx, cancel := context.WithTimeout(r.Conn.Ctx, fabric.Stuck)
	defer cancel()
	if a, err := o.Portal.As(fabric.Root()).Stat(ctx, o.Ino); err == nil && slices.Contains(all, a.GID) {
		r.groups = append(r.groups, a.GID)
	}
	return slices.Concat(r.groups, all)[:fabric.MaxGroups]
}
