package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"

	"github.com/spokefs/spokefs/fabric/admin"
)

// maxSocketPath is the kernel's limit for the path of a Unix socket, in bytes.
const maxSocketPath = 107

// adminServer serves the admin API.
type adminServer struct {
	cancel context.CancelFunc
	done   sync.WaitGroup
	failed chan error // has room for one
}

// openAdmin serves the admin API, which says what the process waits for until it has started.
func (p *Process) openAdmin(data string) error {
	return p.serveAdmin(data, admin.WhileStarting(p.startup.done, p.startup.describe, func() http.Handler { return p.gateway.Socket() }))
}

// serveAdmin answers on a socket that only this user can open. The process must have locked the data
// directory, because a socket that is left there is replaced.
func (p *Process) serveAdmin(data string, handler http.Handler) error {
	socket := filepath.Join(data, "admin.sock")
	if len(socket) > maxSocketPath {
		return fmt.Errorf("the path of the admin socket %s has %d bytes, and the limit is %d: choose a shorter data directory",
			socket, len(socket), maxSocketPath)
	}
	if err := os.Remove(socket); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	l, err := net.Listen("unix", socket)
	if err != nil {
		return err
	}
	if err := os.Chmod(socket, 0o600); err != nil {
		l.Close()
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	p.admin = &adminServer{cancel: cancel, failed: make(chan error, 1)}
	p.admin.done.Go(func() {
		if err := admin.ServeHandler(ctx, peerListener{l}, handler); err != nil {
			p.admin.failed <- err
		}
	})
	return nil
}

func (s *adminServer) stop() {
	s.cancel()
	s.done.Wait()
}

const unknownPeer = "unknown, admin socket"

// peerListener gives each connection the user and the process at its other end as its remote address, for the audit log.
type peerListener struct{ net.Listener }

func (l peerListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return peerConn{conn.(*net.UnixConn)}, nil
}

type peerConn struct{ *net.UnixConn }

func (c peerConn) RemoteAddr() net.Addr { return &net.UnixAddr{Net: "unix", Name: peerOf(c.UnixConn)} }
