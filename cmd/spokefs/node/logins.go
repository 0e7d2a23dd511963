package node

import (
	"context"
	"encoding/json"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric/access/login"
	"github.com/spokefs/spokefs/fabric/system"
)

// loginHub implements login.Hub for a process's spoke, whether its hub is remote or in the same process.
type loginHub struct {
	p     *Process
	users atomic.Pointer[announcedUsers]
}

// announcedUsers are the users of one announcement.
type announcedUsers struct {
	site   *system.Site
	byName map[string]*login.User
}

// Users implements login.Hub.
func (h *loginHub) Users() map[string]*login.User {
	site := h.p.spoke.Announced()
	if known := h.users.Load(); known != nil && known.site == site {
		return known.byName
	}
	byName := make(map[string]*login.User, len(site.Users))
	add := func(tenant string, users []system.FileUser) {
		for _, u := range users {
			user := &login.User{
				Name: u.Name, UID: u.UID, GIDs: u.GIDs, Portals: u.Portals, ReadOnly: u.ReadOnly, Home: u.Home,
				Credentials: u.Credentials, NTHash: u.NTHash, Tenant: tenant, Namespaces: u.Namespaces,
			}
			if u.Expires != 0 {
				user.Expires = time.Unix(0, int64(u.Expires))
			}
			byName[u.Name] = user
		}
	}
	add("", site.Users)
	for _, t := range site.Tenants {
		add(t.Name, t.Users)
	}
	h.users.Store(&announcedUsers{site, byName})
	return byName
}

// Refresh implements login.Hub.
func (h *loginHub) Refresh(ctx context.Context) error { return h.p.refresh(ctx) }

// Check implements login.Hub.
func (h *loginHub) Check(ctx context.Context, r login.Request) (login.Approval, error) {
	if h.p.hub != nil {
		return h.p.hub.CheckFileUser(ctx, system.HomeSpoke, r)
	}
	message, err := json.Marshal(r)
	if err == nil {
		message, err = h.p.remote.CheckSignIn(ctx, message)
	}
	if err != nil {
		return login.Approval{}, err
	}
	return login.DecodeAnswer(message)
}

// logins returns a service that signs users in. Front ends that share one share its limits of failures.
func (p *Process) logins() *login.Service { return login.New(&loginHub{p: p}, time.Now, p.log) }
