package nfs

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/spokefs/spokefs/protocols/nfs/internal/rpc"
	"github.com/spokefs/spokefs/protocols/nfs/internal/state4"
)

// Client describes a client of a Server. In version 3, that is an address with a connection or with locks.
type Client struct {
	Addr    netip.Addr
	Name    string // as a client of version 4 gives it, in any bytes
	Version string
	// Calls, and the bytes read and written, since it came to this server.
	Calls, Read, Written int64
	Opens                int
	Locks                int // pairs of an owner and a file
}

func (c Client) with(t *rpc.Traffic) Client {
	c.Calls = t.Calls.Load()
	c.Read = t.Read.Load()
	c.Written = t.Written.Load()
	return c
}

// Clients returns the server's clients, in no certain order.
func (s *Server) Clients() (all []Client) {
	for _, c := range s.v4.Clients() {
		client := Client{Addr: c.Addr, Name: c.Owner, Version: fmt.Sprint("4.", c.Minor), Opens: c.Opens, Locks: c.Locks}
		all = append(all, client.with(c.Traffic))
	}
	locks := s.locks.HoldersOfVersion3()
	for addr, traffic := range s.rpc.Version3Traffic() {
		all = append(all, Client{Addr: addr, Version: "3", Locks: locks[addr]}.with(traffic))
		delete(locks, addr)
	}
	for addr, n := range locks {
		all = append(all, Client{Addr: addr, Version: "3", Locks: n})
	}
	return all
}

// StaleMounts returns, by portal, the clients whose calls have lately failed because the directory that they mounted is gone.
func (s *Server) StaleMounts() map[string][]netip.Addr { return s.exports.Stale.List() }

// EndClients frees the opens and locks of the clients at an address, and returns them as they were. Unless name is empty,
// it ends only the client of that name.
func (s *Server) EndClients(addr netip.Addr, name string) []Client {
	meant := func(id state4.Identity) bool { return id.Addr == addr && (name == "" || id.Owner == name) }
	ended := slices.DeleteFunc(s.Clients(), func(c Client) bool { return !meant(state4.Identity{Addr: c.Addr, Owner: c.Name}) })
	s.v4.EndClients(meant)
	if name == "" {
		s.locks.EndVersion3(addr)
	}
	return ended
}
