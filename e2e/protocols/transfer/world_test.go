package transfer

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
)

func TestMain(m *testing.M) {
	os.Exit(harness.Main(testenv.LongPackage(m)))
}

func unpack() (string, error) {
	var log bytes.Buffer
	cmd := exec.Command("./tools.sh")
	cmd.Stderr = &log
	dir, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("tools.sh: %w: %s", err, &log)
	}
	return strings.TrimSpace(string(dir)), nil
}

var clientTools = sync.OnceValues(unpack)

// toolCommand returns a command for a program that tools.sh has unpacked into root. It has none of our environment.
func toolCommand(ctx context.Context, root, home, program string, args ...string) *exec.Cmd {
	libraries, _ := filepath.Glob(root + "/usr/lib/*-linux-gnu")
	more, _ := filepath.Glob(root + "/lib/*-linux-gnu")
	cmd := exec.CommandContext(ctx, filepath.Join(root, program), args...)
	cmd.Dir, cmd.WaitDelay = home, 10*time.Second
	cmd.Env = []string{"HOME=" + home, "PATH=" + root + "/usr/bin:/usr/bin:/bin", "LC_ALL=C.UTF-8", "TZ=UTC",
		"LD_LIBRARY_PATH=" + strings.Join(append(libraries, more...), ":")}
	return cmd
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func random(n int) []byte {
	p := make([]byte, n)
	rand.Read(p)
	return p
}

func unless(ok bool) error {
	if ok {
		return nil
	}
	return errors.New("not yet")
}

const password = "a long password"

// fronts returns the configuration of the three front ends. more is added to each table.
func fronts(more string) string {
	return fmt.Sprintf("[spoke.sftp]\n%s\n[spoke.ftp]\n%[1]s\n[spoke.http]\n%[1]s\n", "listen = '127.0.0.1:0'\n"+more)
}

// world is a hub and a spoke that both serve the portal "main", in which everybody may create files. alice has the uid 1001
// and an SSH key, and bob has 1002.
type world struct {
	*harness.World
	hub, west *harness.Node
	key       string // file of alice's private key
}

func openWorld(t testing.TB, hub, west string) *world {
	return openWorldWith(t, harness.Spec{Config: hub}, west)
}

func openWorldWith(t testing.TB, hub harness.Spec, west string) *world {
	w := &world{World: harness.Open(t, hub)}
	w.hub = w.Hub
	must(t, w.hub.Admin.SetAccess(t.Context(), admin.Access{Portal: "main", Path: "/", Mode: 0o777}))
	w.addUser(t, "alice", 1001)
	w.addUser(t, "bob", 1002)
	s := w.at(t, w.hub)
	w.key = filepath.Join(w.Dir, "id")
	s.run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", w.key)
	w.spokefs(t, "user", "ssh-key", "add", "alice", w.key+".pub")
	var err error
	w.west, err = w.Join(t.Context(), "west", harness.Spec{Config: west})
	must(t, err)
	return w
}

func (w *world) spokefs(t testing.TB, args ...string) string {
	t.Helper()
	out, err := w.Spokefs(append(args, "--socket", w.hub.Socket())...)
	if err != nil {
		t.Fatalf("spokefs %v: %v: %s", args, err, out)
	}
	return strings.TrimSpace(string(out))
}

func (w *world) addUser(t testing.TB, name string, uid uint32, portals ...string) {
	t.Helper()
	must(t, w.hub.Admin.SetUser(t.Context(), admin.User{Name: name, UID: &uid, GIDs: []uint32{100}, Portals: portals}))
	must(t, w.hub.Admin.SetPassword(t.Context(), admin.PasswordChange{User: name, Password: password}))
}

// addPortal makes a portal of the namespace "main". The hub's own spoke has it at once.
func (w *world) addPortal(t testing.TB, p system.Portal) {
	t.Helper()
	p.Namespace = "main"
	must(t, w.hub.Admin.SetPortal(t.Context(), p))
}

// clients returns a client of each protocol.
func clients(t testing.TB, n *harness.Node, user string) map[string]harness.Transfer {
	return map[string]harness.Transfer{
		"sftp": harness.DialSFTP(t, n.Endpoint("sftp"), user, password),
		"ftp":  harness.DialFTP(t, n.Endpoint("ftp"), user, password),
		"rest": harness.DialHTTP(t, n.Endpoint("http"), user, password),
		"dav":  harness.DialDAV(t, n.Endpoint("http"), user, password),
	}
}

// shell runs programs in a directory of its own, as alice at one node.
type shell struct {
	t    testing.TB
	w    *world
	node *harness.Node
	dir  string
	root string // of the tools
}

func (w *world) at(t testing.TB, n *harness.Node) shell {
	root, err := clientTools()
	if err != nil {
		harness.Lacking(t, err)
	}
	return shell{t, w, n, t.TempDir(), root}
}

func (s shell) try(input, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), 3*time.Minute)
	defer cancel()
	if !strings.Contains(program, "/") {
		program = "usr/bin/" + program
	}
	cmd := toolCommand(ctx, s.root, s.dir, program, args...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (s shell) run(program string, args ...string) string {
	s.t.Helper()
	out, err := s.try("", program, args...)
	if err != nil {
		s.t.Fatalf("%s %q: %v\n%s", program, args, err, out)
	}
	return out
}

func (s shell) write(name string, content []byte) {
	s.t.Helper()
	must(s.t, os.MkdirAll(filepath.Dir(filepath.Join(s.dir, name)), 0o755))
	must(s.t, os.WriteFile(filepath.Join(s.dir, name), content, 0o644))
}

// hasLocal checks the content of a local file.
func (s shell) hasLocal(name string, want []byte) {
	s.t.Helper()
	if got, err := os.ReadFile(filepath.Join(s.dir, name)); err != nil || !bytes.Equal(got, want) {
		s.t.Errorf("the local %s has %d bytes that differ from the %d expected: %v", name, len(got), len(want), err)
	}
}

// hasRemote checks the content of a file as the hub has it.
func (s shell) hasRemote(name string, want []byte) {
	s.t.Helper()
	got, err := harness.DialHTTP(s.t, s.w.hub.Endpoint("http"), "alice", password).Get(name)
	if err != nil || !bytes.Equal(got, want) {
		s.t.Errorf("%s has %d bytes that differ from the %d expected: %v", name, len(got), len(want), err)
	}
}

// certificate is the file by which clients trust the node.
func (s shell) certificate() string {
	if s.node == s.w.hub {
		return s.node.Data() + "-home/tls/files.crt"
	}
	return s.node.Data() + "/tls/files.crt"
}

// sshOptions are the options of ssh, sftp and scp for a server.
func (s shell) sshOptions(addr string) []string {
	_, port, _ := strings.Cut(addr, ":")
	return []string{"-F", "none", "-i", s.w.key, "-oPort=" + port, "-oBatchMode=yes", "-oIdentitiesOnly=yes", "-oIdentityAgent=none", "-oLogLevel=ERROR",
		"-oStrictHostKeyChecking=accept-new", "-oHostKeyAlias=server", "-oUserKnownHostsFile=" + s.dir + "/known_hosts"}
}

// copyOptions are the options of sftp and scp.
func (s shell) copyOptions(addr string, more ...string) []string {
	return append(append(s.sshOptions(addr), "-S", s.root+"/usr/bin/ssh"), more...)
}

// sftp runs a batch of commands.
func (s shell) sftp(batch string, options ...string) string {
	s.t.Helper()
	out, err := s.try(batch, "sftp", s.copyOptions(s.node.Endpoint("sftp"), append(options, "-b", "-", "alice@127.0.0.1")...)...)
	if err != nil {
		s.t.Fatalf("sftp: %v\n%s", err, out)
	}
	return out
}

func contains(t testing.TB, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing from:\n%s", part, text)
		}
	}
}
