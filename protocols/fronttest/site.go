// Package fronttest runs a front end inside a test, on a file system in memory.
package fronttest

import (
	"context"
	"io"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/login"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/fabric/memfs"
	"github.com/spokefs/spokefs/internal/testenv"
)

// The only user of a Site, who may write in its portal "main".
const (
	User     = "alice"
	Password = "correct horse"
	UID      = 1001
)

// Site has what a front end needs. It implements fabric.Portals.
type Site struct {
	*memfs.Store
	Logins *login.Service
	Log    *slog.Logger

	t        *testing.T
	onRemove atomic.Pointer[func(context.Context) error]
}

// New returns a site with the portals "main" and "read-only", which show the same empty directory.
func New(t *testing.T) *Site {
	log := slog.New(slog.DiscardHandler)
	s := &Site{Store: memfs.New(0o777, time.Now), Logins: login.New(oneUser{}, time.Now, log), Log: log, t: t}
	s.Show("main", fabric.RootIno, fabric.Policy{})
	s.Show("read-only", fabric.RootIno, fabric.Policy{ReadOnly: true})
	return s
}

// Must ends the test after an error.
func (s *Site) Must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// Serve runs a server on the loopback until the test ends, and returns its address.
func (s *Site) Serve(serve func(context.Context, net.Listener) error) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	s.Must(err)
	ended := make(chan error, 1)
	go func() { ended <- serve(s.t.Context(), l) }()
	s.t.Cleanup(func() { s.Must(<-ended) })
	return l.Addr().String()
}

// Dial returns a connection that ends with the test.
func (s *Site) Dial(addr string) net.Conn {
	c, err := net.Dial("tcp", addr)
	s.Must(err)
	s.t.Cleanup(func() { c.Close() })
	return c
}

// OnRemove makes all further removals call f instead.
func (s *Site) OnRemove(f func(context.Context) error) { s.onRemove.Store(&f) }

// CheckPanic checks that a panic below a front end stops the process. remove must ask it to remove "main/f", and wait for the reply.
func (s *Site) CheckPanic(remove func()) {
	testenv.Crashes(s.t, func() {
		s.makeFile()
		s.OnRemove(func(context.Context) error { return testenv.Panic() })
		remove()
	})
}

func (s *Site) makeFile() {
	p, err := s.Store.Portal("main")
	s.Must(err)
	_, _, err = p.As(fabric.Cred{UID: UID}).Make(s.t.Context(), fabric.RootIno, "f", fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644})
	s.Must(err)
}

// CheckWaiting checks what a front end says about the client of a waiting change. remove must ask it to remove "main/f".
// probes is whether the front end can ask a silent client for a sign of life.
func (s *Site) CheckWaiting(remove func(), connection io.Closer, probes bool) {
	s.makeFile()
	arrived := make(chan caller.Waiting, 1)
	s.OnRemove(func(ctx context.Context) error {
		arrived <- caller.WaitingOf(ctx)
		<-s.t.Context().Done()
		return fabric.Unavailable
	})
	go remove()
	waiting := <-arrived
	if waiting == nil || !waiting(time.Hour) {
		s.t.Fatal("the front end does not say that its client waits")
	}
	if got := waiting(-1); got != probes {
		s.t.Errorf("a client that has been silent since an outage counts as waiting: %v", got)
	}
	s.Must(connection.Close())
	for end := time.Now().Add(time.Minute); waiting(time.Hour); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			s.t.Fatal("a client that has hung up counts as waiting")
		}
	}
}

// Portal implements fabric.Portals.
func (s *Site) Portal(name string) (fabric.Portal, error) {
	p, err := s.Store.Portal(name)
	return hookedPortal{p, s}, err
}

type hookedPortal struct {
	fabric.Portal
	site *Site
}

// As implements fabric.Portal.
func (p hookedPortal) As(who fabric.Cred) fabric.FS { return hookedFS{p.Portal.As(who), p.site} }

type hookedFS struct {
	fabric.FS
	site *Site
}

// Remove implements fabric.FS.
func (f hookedFS) Remove(ctx context.Context, dir fabric.Ino, name string, k fabric.RemoveKind, c fabric.Cond) (fabric.Change, error) {
	if hook := f.site.onRemove.Load(); hook != nil {
		return fabric.Change{}, (*hook)(ctx)
	}
	return f.FS.Remove(ctx, dir, name, k, c)
}

// oneUser is a hub that knows only User.
type oneUser struct{}

// Users implements login.Hub.
func (oneUser) Users() map[string]*login.User {
	return map[string]*login.User{User: {Name: User, UID: UID, GIDs: []uint32{100}, Credentials: []string{"password"}}}
}

// Refresh implements login.Hub.
func (oneUser) Refresh(context.Context) error { return nil }

// Check implements login.Hub.
func (oneUser) Check(_ context.Context, r login.Request) (login.Approval, error) {
	if r.User != User || r.Secret != Password {
		return login.Approval{}, &login.Refusal{Reason: "wrong password"}
	}
	return login.Approval{User: User, Credential: "password"}, nil
}
