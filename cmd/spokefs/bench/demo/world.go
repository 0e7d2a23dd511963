package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/testbed"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/protocols/fuse"
)

// world is a hub and a spoke, as processes, and clients of both.
type world struct {
	cfg    Config
	dir    string
	hub    *testbed.Hub
	spoke  *testbed.Spoke
	home   []client // at the hub
	remote []client // at the spoke
}

// start starts the hub and the spoke, and connects the clients. The caller must call close, even if start fails.
func (w *world) start(ctx context.Context) (err error) {
	if w.cfg.Binary == "" {
		if w.cfg.Binary, err = os.Executable(); err != nil {
			return err
		}
	}
	if w.dir, err = os.MkdirTemp("", "spokefs-demo-"); err != nil {
		return err
	}
	if w.hub, err = testbed.StartHub(ctx, testbed.HubConfig{Binary: w.cfg.Binary, Dir: w.dir, ServeClients: true}); err != nil {
		return err
	}
	if w.spoke, err = w.hub.StartSpoke(ctx, testbed.SpokeConfig{Link: w.cfg.Wan}); err != nil {
		return err
	}
	if w.home, err = w.connect(ctx, w.hub.Admin, w.hub.Endpoint, "home-mnt"); err != nil {
		return err
	}
	w.remote, err = w.connect(ctx, w.spoke.Admin, w.spoke.Endpoint, "spoke-mnt")
	return err
}

// connect returns a client of a node for each protocol that this machine supports.
func (w *world) connect(
	ctx context.Context, node *admin.Client, endpoint func(protocol string) string, mountName string,
) ([]client, error) {
	var clients []client
	if err := fuse.Available(); err == nil {
		dir := filepath.Join(w.dir, mountName)
		if err := node.Mount(ctx, admin.Mount{Portal: testbed.Portal, Dir: dir}); err != nil {
			return nil, err
		}
		clients = append(clients, &mounted{"FUSE", dir})
	} else {
		fmt.Fprintln(w.cfg.Progress, "without FUSE:", err)
	}
	nfs, err := newNFS(endpoint("nfs"), testbed.Portal)
	if err != nil {
		return nil, err
	}
	objects := s3.New(s3.Options{
		BaseEndpoint: new(endpoint("s3")), Region: "us-east-1", UsePathStyle: true,
		Credentials: credentials.NewStaticCredentialsProvider(w.hub.Key.Access, w.hub.Key.Secret, ""),
	})
	return append(clients, nfs, &object{objects, testbed.Portal}), nil
}

// explain adds the end of each node's log to an error.
func (w *world) explain(err error) error {
	if w.spoke != nil {
		err = w.spoke.Explain(err)
	}
	if w.hub != nil {
		err = w.hub.Explain(err)
	}
	return err
}

// close stops the processes, the spoke first, and removes their directory.
func (w *world) close() (err error) {
	if w.spoke != nil {
		err = w.spoke.Shutdown()
	}
	if w.hub != nil {
		err = errors.Join(err, w.hub.Stop())
	}
	if w.cfg.Keep {
		fmt.Fprintln(w.cfg.Progress, "logs and state stay in", w.dir)
		return err
	}
	return errors.Join(err, os.RemoveAll(w.dir))
}
