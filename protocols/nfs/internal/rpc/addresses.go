package rpc

import (
	"net/netip"
	"sync/atomic"
)

// Traffic counts a client's calls, and the bytes that they have read and written.
type Traffic struct{ Calls, Read, Written atomic.Int64 }

// Add counts a call.
func (t *Traffic) Add(read, written int) {
	t.Calls.Add(1)
	t.Read.Add(int64(read))
	t.Written.Add(int64(written))
}

// address is what the server knows of an address while it has connections.
type address struct {
	conns    int // Server.mu guards it
	version3 Traffic
}

// enter counts a new connection, and reports whether the limits allow it.
func (s *Server) enter(from netip.Addr) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := s.clients[from]
	if a == nil {
		a = &address{}
	}
	if s.total >= s.cfg.Connections || a.conns >= s.cfg.PerClient {
		return false
	}
	s.total++
	a.conns++
	s.clients[from] = a
	return true
}

func (s *Server) leave(from netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total--
	if s.clients[from].conns--; s.clients[from].conns == 0 {
		delete(s.clients, from)
	}
}

func (s *Server) trafficOf(from netip.Addr) *Traffic {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a := s.clients[from]; a != nil {
		return &a.version3
	}
	return &Traffic{} // the connection is not from Listen
}

// Version3Traffic returns the connected addresses that have made calls of version 3.
func (s *Server) Version3Traffic() map[netip.Addr]*Traffic {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[netip.Addr]*Traffic{}
	for from, a := range s.clients {
		if a.version3.Calls.Load() > 0 {
			all[from] = &a.version3
		}
	}
	return all
}
