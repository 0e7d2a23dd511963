package node

import (
	"context"
	"errors"
	"fmt"
	"net"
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

// openAdmin serves the admin API on a socket that only this user can open. The process must have locked the data
// directory, because a socket that is left there is replaced.
func (p *Process) openAdmin(data string) error {
	socket := filepath.Join(data, "admin.sock")
	if len(socket) > maxSocketPath {
		return fmt.Errorf("the path of the admin socket %s has %d bytes, and the limit is %d: choose a shorter data directory", socket, len(socket), maxSocketPath)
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
		if err := admin.ServeStarting(ctx, l, p, p.startup.done, p.startup.describe); err != nil {
			p.admin.failed <- err
		}
	})
	return nil
}

func (s *adminServer) stop() {
	s.cancel()
	s.done.Wait()
}
