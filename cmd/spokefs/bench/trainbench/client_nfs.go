package trainbench

import (
	"context"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/nfsclient"
)

// nfsTarget returns the target for an NFSv3 export, read with a userspace client that caches nothing.
func nfsTarget(name, addr, export string) Target {
	return Target{Name: name, Connect: func() (Client, error) {
		c, err := nfsclient.Dial(addr, export)
		return nfsClient{c}, err
	}}
}

type nfsClient struct{ conn *nfsclient.Client }

func (c nfsClient) Close() error { return c.conn.Close() }

func (c nfsClient) List(_ context.Context, dir string) (files, dirs []string, err error) {
	entries, err := c.conn.List(dir)
	for _, e := range entries {
		switch {
		case e.Name == "." || e.Name == "..":
		case e.Dir:
			dirs = append(dirs, e.Name)
		default:
			files = append(files, e.Name)
		}
	}
	return files, dirs, err
}

func (c nfsClient) Open(_ context.Context, name string, _ bool) (Handle, error) {
	f, err := c.conn.Open(name)
	return nfsHandle{f}, err
}

type nfsHandle struct{ *nfsclient.File }

func (nfsHandle) Close() error { return nil }
