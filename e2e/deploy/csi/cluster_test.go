package csi

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	spec "github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/protocols/fuse"
	"github.com/spokefs/spokefs/protocols/fuse/mounts"
)

// namespace is the one in which the controller has a role. The harness gives it a portal of the same name.
const namespace = "main"

// cluster is a hub, a controller and two machines, which all tests share. They run one after another.
type cluster struct {
	*harness.World
	controller *controller
	a, b       *machine

	tokenFile, caFile string
	plugins           []*harness.Plugin
}

type controller struct {
	*harness.Plugin
	spec.ControllerClient
}

// machine is a node of Kubernetes: a spoke and the node service.
type machine struct {
	spec.NodeClient
	spoke  *harness.Node
	plugin *harness.Plugin
	dir    string // the kubelet's
}

var (
	shared      cluster
	startShared = sync.OnceValue(shared.start)
)

func TestMain(m *testing.M) {
	if dir := os.Getenv(sanityVariable); dir != "" {
		os.Exit(runSanity(dir))
	}
	os.Exit(harness.Main(testenv.LongPackage(suite{m})))
}

// suite stops the cluster after the tests.
type suite struct{ *testing.M }

func (s suite) Run() int {
	code := s.M.Run()
	if err := shared.close(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return code
}

func open(t *testing.T) *cluster {
	t.Helper()
	harness.Root(t)
	if err := fuse.Available(); err != nil {
		harness.Lacking(t, err)
	}
	check(t, startShared())
	t.Cleanup(func() {
		if t.Failed() {
			err := shared.Explain(errors.New("the logs end with"))
			for _, p := range shared.plugins {
				err = p.Explain(err)
			}
			t.Log(err)
		}
	})
	return &shared
}

func (c *cluster) start() error {
	binary, err := harness.Binary()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	if c.World, err = harness.NewWorld(binary, namespace); err != nil {
		return err
	}
	if err := c.StartHub(ctx, harness.Spec{Config: "[hub.api]\nlisten = '127.0.0.1:0'"}); err != nil {
		return err
	}
	if err := c.writeCredentials(ctx); err != nil {
		return err
	}
	if c.controller, err = c.startController(ctx, c.tokenFile); err != nil {
		return err
	}
	if c.a, err = c.startMachine(ctx, harness.Spec{}); err != nil {
		return err
	}
	c.b, err = c.startMachine(ctx, harness.Spec{})
	return err
}

func (c *cluster) writeCredentials(ctx context.Context) error {
	c.tokenFile, c.caFile = filepath.Join(c.Dir, "token"), filepath.Join(c.Dir, "ca.pem")
	fingerprint, _, err := api.Probe(ctx, c.Hub.Endpoint("api"))
	if err != nil {
		return err
	}
	client, err := api.New(api.Config{URLs: []string{c.Hub.Endpoint("api")}, Fingerprint: fingerprint})
	if err != nil {
		return err
	}
	defer client.Close()
	options, err := client.SignInOptions(ctx)
	if err != nil {
		return err
	}
	if err := c.Hub.Admin.SetUser(ctx, admin.User{Name: "csi", Roles: system.Roles{{Role: system.Admin, Namespace: namespace}}}); err != nil {
		return err
	}
	return errors.Join(os.WriteFile(c.caFile, []byte(options.Authority), 0o600), c.writeToken(ctx, c.tokenFile))
}

func (c *cluster) writeToken(ctx context.Context, file string) error {
	token, err := c.Hub.Admin.CreateAPIToken(ctx, admin.TokenRequest{User: "csi", Name: unique("token"), TTL: 24 * time.Hour})
	if err != nil {
		return err
	}
	return os.WriteFile(file, []byte(token.Secret+"\n"), 0o600)
}

func (c *cluster) startPlugin(ctx context.Context, args ...string) (*harness.Plugin, *grpc.ClientConn, error) {
	p := c.Plugin(unique(args[0]), args...)
	c.plugins = append(c.plugins, p)
	if err := p.Start(ctx); err != nil {
		return nil, nil, err
	}
	conn, err := dial(p)
	return p, conn, err
}

func dial(p *harness.Plugin) (*grpc.ClientConn, error) {
	return grpc.NewClient(p.Endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()))
}

func (c *cluster) startController(ctx context.Context, tokenFile string) (*controller, error) {
	p, conn, err := c.startPlugin(ctx, "controller", "--api", c.Hub.Endpoint("api"), "--token-file", tokenFile, "--ca-file", c.caFile)
	return &controller{p, spec.NewControllerClient(conn)}, err
}

func (c *cluster) startMachine(ctx context.Context, s harness.Spec) (*machine, error) {
	name := unique("spoke")
	spoke, err := c.Join(ctx, name, s)
	if err != nil {
		return nil, err
	}
	p, conn, err := c.startPlugin(ctx, "node", "--node-id", name, "--data", spoke.Data())
	return &machine{spec.NewNodeClient(conn), spoke, p, filepath.Join(c.Dir, name+" kubelet")}, err
}

// ownMachine starts a machine that a test may break.
func (c *cluster) ownMachine(t *testing.T, s harness.Spec) *machine {
	t.Helper()
	m, err := c.startMachine(t.Context(), s)
	check(t, err)
	t.Cleanup(func() { check(t, errors.Join(m.plugin.Stop(), m.spoke.Stop())) })
	return m
}

// close fails if the tests have left a mount.
func (c *cluster) close() error {
	if c.World == nil {
		return nil
	}
	var errs []error
	for _, p := range c.plugins {
		errs = append(errs, p.Stop())
	}
	table, err := mounts.Read()
	for _, e := range slices.Backward(table) {
		if strings.HasPrefix(e.Dir, c.Dir+"/") {
			errs = append(errs, fmt.Errorf("%s is still mounted", e.Dir), unix.Unmount(e.Dir, unix.MNT_DETACH))
		}
	}
	return errors.Join(append(errs, err, c.World.Close(), os.RemoveAll(c.Dir))...)
}

// restart starts a plugin that has ended, and returns a new connection to it.
func restart(t *testing.T, p *harness.Plugin) *grpc.ClientConn {
	t.Helper()
	check(t, p.Start(t.Context()))
	conn, err := dial(p)
	check(t, err)
	return conn
}

var counter atomic.Int64

func unique(prefix string) string { return fmt.Sprint(prefix, "-", counter.Add(1)) }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantCode checks an error's code, and that its message has a text.
func wantCode(t *testing.T, err error, code codes.Code, text string) {
	t.Helper()
	if s := status.Convert(err); s.Code() != code || !strings.Contains(s.Message(), text) {
		t.Errorf("got %v, want %v with %q", err, code, text)
	}
}
