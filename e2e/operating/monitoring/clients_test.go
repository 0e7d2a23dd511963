package monitoring

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/nfsclient"
	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/protocols/fuse"
)

// client uses a node over one protocol. Its write returns once the hub has the file.
type client struct {
	protocol                  string
	readOp, writeOp, lookupOp string
	read                      func(name string) ([]byte, error)
	write                     func(name string, content []byte) error
}

// clientsOf returns a client for each protocol of a node that serves NFS and S3.
func clientsOf(t *testing.T, w *harness.World, n *harness.Node) []client {
	t.Helper()
	if err := fuse.Available(); err != nil {
		harness.Lacking(t, err)
	}
	dir := filepath.Join(w.Dir, "mnt")
	must(t, n.Mount(t.Context(), dir))
	nfs, err := nfsclient.DialAs(n.Endpoint("nfs"), "/main", 0, 0)
	must(t, err)
	t.Cleanup(func() { nfs.Close() })
	objects := harness.S3(n.Endpoint("s3"), w.Key.Access, w.Key.Secret)
	return []client{{
		"fuse", "read", "write", "lookup",
		func(name string) ([]byte, error) { return os.ReadFile(filepath.Join(dir, name)) },
		func(name string, content []byte) error {
			f, err := os.Create(filepath.Join(dir, name))
			if err != nil {
				return err
			}
			defer f.Close()
			if _, err := f.Write(content); err != nil {
				return err
			}
			return f.Sync()
		},
	}, {
		"nfs", "read", "write", "lookup",
		func(name string) ([]byte, error) {
			var content bytes.Buffer
			err := nfs.Read("/"+name, &content)
			return content.Bytes(), err
		},
		func(name string, content []byte) error { return nfs.Write("/"+name, bytes.NewReader(content)) },
	}, {
		"s3", "get_object", "put_object", "get_object",
		func(name string) ([]byte, error) {
			out, err := objects.GetObject(t.Context(), &s3.GetObjectInput{Bucket: new("main"), Key: &name})
			if err != nil {
				return nil, err
			}
			defer out.Body.Close()
			return io.ReadAll(out.Body)
		},
		func(name string, content []byte) error {
			_, err := objects.PutObject(t.Context(), &s3.PutObjectInput{Bucket: new("main"), Key: &name, Body: bytes.NewReader(content)})
			return err
		},
	}}
}

// readsCold has the client read a new file that the hub has written.
func (c client) readsCold(t *testing.T, w *harness.World, name string, seed byte) {
	t.Helper()
	write(t, w.Hub, "/"+name, noise(seed, mib))
	if got, err := c.read(name); err != nil || !bytes.Equal(got, noise(seed, mib)) {
		t.Fatalf("%s: read %d bytes: %v", c.protocol, len(got), err)
	}
}
