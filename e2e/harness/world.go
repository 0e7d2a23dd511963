package harness

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

// World is a hub and the spokes joined to it, as processes with a folder of their own.
type World struct {
	Dir string     // of all nodes; its path is short, since sockets are below it
	Key system.Key // of root, for S3 at every node
	Hub *Node
	// Grants are what spokes get when they join, beside the world's own namespace.
	Grants []system.Grant

	name    string // of the namespace, the portal and the bucket
	binary  string
	hubs    []*Node // but the first
	spokes  []*Node
	standby *Node          // or nil
	disks   []func() error // unmount them
}

// Spec says what a node is. Ports are free ones of the loopback, and stay over restarts.
type Spec struct {
	NFS, S3   bool
	BucketsIn string        // namespace in which S3 clients make buckets; of a hub
	Wan       string        // shape of the link to the hub, as "40ms,200mbit"; of a spoke
	Lease     time.Duration // of a hub; 0: the default
	Cluster   bool          // of a hub: others can join it
	Store     *MinIO        // packs of a hub are kept there; nil: in a folder
	Net       *Net          // the node gets a host of its own there; nil: the loopback
	Jumps     bool          // of the hub that is given to Open: SIGUSR1 and SIGUSR2 move the clocks of all nodes
	// Program, of the hub that is given to Open, is the spokefs that all nodes run until SetProgram. "" means Binary.
	Program string
	// Memory, if not 0, is the container's limit that a node is shown, in bytes. Nothing enforces it. The node gets a mount
	// namespace of its own, so nobody sees its mounts.
	Memory int64
	// Config is more TOML for the node's file: keys of [spoke], and then any other tables.
	Config string
	// HubConfig is more keys of [hub].
	HubConfig string
	// Etc, if not nil, gives a node on a Net its own empty /run, and replaces these files of /etc for it.
	Etc map[string]string
	// Disk, if not nil, mounts something on the node's data folder.
	Disk func(dir string) (unmount func() error, err error)
}

// NewWorld makes a folder. binary is spokefs; name is that of its one namespace, its portal and its
// bucket.
func NewWorld(binary, name string) (*World, error) {
	dir, err := os.MkdirTemp("", "spokefs-world-")
	if err != nil {
		return nil, err
	}
	var secret [24]byte
	rand.Read(secret[:])
	key := system.Key{Access: "KEY" + hex.EncodeToString(secret[:4]), Secret: hex.EncodeToString(secret[4:])}
	return &World{Dir: dir, Key: key, name: name, binary: binary}, nil
}

// Open starts a hub for a test, whose portal is "main". It ends with the test; a failed one shows
// what the nodes logged.
func Open(t TB, hub Spec) *World {
	t.Helper()
	binary := Binary
	if hub.Jumps {
		binary = jumping
	}
	if hub.Program != "" {
		binary = func() (string, error) { return hub.Program, nil }
	}
	bin, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	w, err := NewWorld(bin, "main")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(w.Explain(errors.New("what the nodes said")))
		}
		if err := errors.Join(w.Close(), os.RemoveAll(w.Dir)); err != nil {
			t.Error(err)
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), hung)
	defer cancel()
	if err := w.StartHub(ctx, hub); err != nil {
		if ctx.Err() != nil && w.Hub != nil && w.Hub.Running() {
			err = w.Hub.abort(err)
		}
		t.Fatal(err)
	}
	return w
}

// StartHub starts the hub and makes namespace, portal and key.
func (w *World) StartHub(ctx context.Context, spec Spec) error {
	n, err := w.node("hub", spec, "hub")
	if err != nil {
		return err
	}
	w.Hub = n
	if err := n.Start(ctx); err != nil {
		return err
	}
	if err := n.Admin.CreateNamespace(ctx, w.name); err != nil {
		return err
	}
	if err := n.Admin.SetPortal(ctx, system.Portal{Name: w.name, Namespace: w.name, Path: "/", NoRootSquash: true}); err != nil {
		return err
	}
	return n.Admin.SetKey(ctx, w.Key)
}

// Join starts a spoke and joins it to the hub.
func (w *World) Join(ctx context.Context, name string, spec Spec) (*Node, error) {
	return w.JoinSpoke(ctx, name, name, spec)
}

// JoinSpoke is Join for one of several nodes of a spoke.
func (w *World) JoinSpoke(ctx context.Context, spoke, name string, spec Spec) (*Node, error) {
	grants := append([]system.Grant{{Namespace: w.name}}, w.Grants...)
	token, err := w.Hub.Admin.Token(ctx, admin.Join{Spoke: spoke, Grants: grants, TTL: time.Minute, Uses: 1})
	if err != nil {
		return nil, err
	}
	n, err := w.node(name, spec, "spoke", "run")
	if err != nil {
		return nil, err
	}
	var out []byte
	if err := n.host.Do(func() error { out, err = w.Spokefs("spoke", "join", token, "--data", n.data); return err }); err != nil {
		return nil, fmt.Errorf("join: %w: %s", err, out)
	}
	w.spokes = append(w.spokes, n)
	return n, n.Start(ctx)
}

// node makes a node, and does not start it. verb is what of spokefs it is.
func (w *World) node(name string, spec Spec, verb ...string) (*Node, error) {
	n := &Node{spec: spec, hub: verb[0] == "hub", data: filepath.Join(w.Dir, name), portal: w.name}
	n.Process = Process{name: name, log: n.file("log"), args: append(append([]string{w.binary}, verb...), n.file("toml"))}
	if spec.Memory > 0 {
		const show = `mount -t tmpfs limit /sys/fs/cgroup && mkdir /sys/fs/cgroup/memory &&
			echo "$0" >/sys/fs/cgroup/memory/memory.limit_in_bytes && exec "$@"`
		n.args = append([]string{"unshare", "--mount", "--propagation", "private", "sh", "-c", show, fmt.Sprint(spec.Memory)}, n.args...)
	}
	n.free = n.endRequests
	n.Admin = admin.Dial(n.Socket())
	n.bucket = w.bucket()
	if err := n.settle(); err != nil {
		return nil, err
	}
	if spec.Etc != nil {
		if err := n.host.isolate(spec.Etc); err != nil {
			return nil, err
		}
	}
	if spec.Disk == nil {
		return n, nil
	}
	if err := os.Mkdir(n.data, 0o700); err != nil {
		return nil, err
	}
	unmount, err := spec.Disk(n.data)
	if err == nil {
		w.disks = append(w.disks, unmount)
	}
	return n, err
}

// endRequests makes all requests to the node's mounts fail: the kernel does not end a process of which
// a thread waits for an answer of its own mount. The mounts stay, dead, as a killed process leaves
// them. Where this user may not do that, it does nothing.
func (n *Node) endRequests() {
	for _, dir := range n.mounts {
		// What is held cannot be unmounted, but the force is applied before that is found out.
		if fd, err := unix.Open(dir, unix.O_PATH|unix.O_CLOEXEC, 0); err == nil {
			unix.Unmount(dir, unix.MNT_FORCE)
			unix.Close(fd)
		}
	}
}

// Spokefs runs the program with a verb of the operator and gives what it printed.
func (w *World) Spokefs(args ...string) ([]byte, error) {
	return exec.Command(w.binary, args...).CombinedOutput()
}

// Explain adds the end of the nodes' logs to an error.
func (w *World) Explain(err error) error {
	if w.Hub != nil {
		err = w.Hub.Explain(err)
	}
	if w.standby != nil {
		err = w.standby.Explain(err)
	}
	for _, n := range append(w.hubs, w.spokes...) {
		err = n.Explain(err)
	}
	return err
}

// Close stops the processes, the hub last. The folder is left.
func (w *World) Close() error {
	var errs []error
	for _, n := range append(w.spokes, w.hubs...) {
		errs = append(errs, n.Stop())
	}
	if w.Hub != nil {
		errs = append(errs, w.Hub.Stop())
	}
	if w.standby != nil {
		errs = append(errs, w.standby.Stop())
	}
	for _, unmount := range w.disks {
		errs = append(errs, unmount())
	}
	return errors.Join(errs...)
}

// Node is a process of spokefs.
type Node struct {
	Process
	Admin *admin.Client

	spec      Spec
	hub       bool
	data      string
	portal    string
	mounts    []string
	endpoints map[string]string // protocol to address
	cluster   string            // where the hub's other nodes reach it; "" if it has none
	bucket    string            // the folder that they share
}

// Start starts the node, as it was before if it ran, and waits until it serves.
func (n *Node) Start(ctx context.Context) error {
	if err := n.configure(); err != nil {
		return err
	}
	ready := make(chan struct{})
	announced := false
	found := map[string]string{}
	err := n.start(func(line string) {
		switch f := strings.Fields(line); {
		case announced:
		case line == "ready":
			announced = true
			close(ready)
		case len(f) >= 2:
			found[f[0]] = f[1]
		}
	})
	if err == nil {
		err = n.await(ctx, ready)
	}
	if err == nil {
		n.endpoints = found
	}
	return err
}

// Stop is Process.Stop, and takes away the mounts of a node that was killed.
func (n *Node) Stop() error {
	err := n.Process.Stop()
	for _, dir := range n.mounts {
		for unix.Unmount(dir, unix.MNT_FORCE|unix.MNT_DETACH) == nil {
		}
	}
	return err
}

// Reload replaces Spec.Config and sends the node SIGHUP. It does not wait for the effect.
func (n *Node) Reload(config string) error {
	n.spec.Config = config
	if err := n.configure(); err != nil {
		return err
	}
	return n.Signal(syscall.SIGHUP)
}

// SetConfig replaces Spec.Config for the next start.
func (n *Node) SetConfig(config string) { n.spec.Config = config }

// SetProgram replaces spokefs for the next start. The node must not have Spec.Memory.
func (n *Node) SetProgram(path string) { n.args[0] = path }

// Endpoint is where a protocol is served: "hub", "nfs" as host:port, "s3" as a URL.
func (n *Node) Endpoint(protocol string) string { return n.endpoints[protocol] }

// Mount shows the portal at dir by FUSE; a later start does it again.
func (n *Node) Mount(ctx context.Context, dir string) error {
	if err := n.Admin.Mount(ctx, admin.Mount{Portal: n.portal, Dir: dir}); err != nil {
		return err
	}
	n.mounts = append(n.mounts, dir)
	return nil
}

// Host is where the node runs.
func (n *Node) Host() *Host { return n.host }

// Data is the node's folder.
func (n *Node) Data() string { return n.data }

// Socket is that of the node's operator.
func (n *Node) Socket() string { return filepath.Join(n.data, "admin.sock") }

// file names a file of the node beside its data.
func (n *Node) file(kind string) string { return n.data + "." + kind }

// configure writes the node's file: the addresses are those that it had.
func (n *Node) configure() error {
	var b strings.Builder
	say := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	listen := func(protocol string) { say("listen = %q", strings.TrimPrefix(n.endpoints[protocol], "http://")) }
	front := n.data
	if n.hub {
		front += "-home"
		say("[hub]\ndata = %q", n.data)
		listen("hub")
		b.WriteString(n.spec.HubConfig)
		if n.cluster != "" {
			say("name = %q\ncluster = %q", n.name, n.cluster)
		}
		if n.spec.Lease != 0 {
			say("lease = %q", n.spec.Lease.String())
		}
		if m := n.spec.Store; m != nil {
			if err := os.WriteFile(n.file("secret"), []byte(m.Access+"\n"+m.Secret+"\n"), 0o600); err != nil {
				return err
			}
			say("[hub.bucket]\nkind = \"s3\"\nendpoint = %q\nbucket = %q\ncredentials = %q", m.Endpoint, m.Bucket, n.file("secret"))
		} else if n.cluster != "" {
			say("[hub.bucket]\npath = %q", n.bucket)
		}
	}
	say("[spoke]\ndata = %q\nwan = %q", front, n.spec.Wan)
	say("%s", n.spec.Config)
	if n.spec.NFS {
		say("[spoke.nfs]")
		listen("nfs")
	}
	if n.spec.S3 {
		say("[spoke.s3]\nbuckets_in = %q", n.spec.BucketsIn)
		listen("s3")
	}
	for _, dir := range n.mounts {
		say("[[spoke.fuse]]\nportal = %q\ndir = %q", n.portal, dir)
	}
	return os.WriteFile(n.file("toml"), []byte(b.String()), 0o600)
}

// S3 is a client of an S3 server, such as a node's.
func S3(endpoint, access, secret string) *s3.Client {
	return s3.New(s3.Options{
		BaseEndpoint: &endpoint, Region: "us-east-1", UsePathStyle: true,
		Credentials: credentials.NewStaticCredentialsProvider(access, secret, ""),
	})
}
