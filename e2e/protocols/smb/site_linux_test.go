package smb

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(testenv.LongPackage(m))) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// site is a spoke that serves SMB, and a FUSE mount at the hub.
type site struct {
	t     *testing.T
	world *harness.World
	spoke *harness.Node
	fuse  string
	alice harness.SMBClient
}

// openSite starts it on the loopback, or on lan if that is not nil.
func openSite(t *testing.T, lan *harness.Net, tools ...string) *site {
	harness.NeedSamba(t, tools...)
	s := &site{t: t, world: harness.Open(t, harness.Spec{Net: lan})}
	s.fuse = filepath.Join(s.world.Dir, "mnt")
	must(t, s.world.Hub.Mount(t.Context(), s.fuse))
	must(t, os.Chmod(s.fuse, 0o777))
	addr, err := harness.FreeAddr()
	must(t, err)
	if lan != nil {
		addr = ":445"
	}
	s.alice.Addr = addr
	s.alice = s.addUser("alice", "--uid", "1001", "--gids", "100,200")
	s.spoke, err = s.world.Join(t.Context(), "east", harness.Spec{Net: lan, Config: fmt.Sprintf("[spoke.smb]\nlisten = %q\n", addr)})
	must(t, err)
	return s
}

// admin runs a command of the operator at the hub.
func (s *site) admin(args ...string) string {
	s.t.Helper()
	out, err := s.world.Spokefs(append(args, "--socket", s.world.Hub.Socket())...)
	if err != nil {
		s.t.Fatalf("%v: %v: %s", args, err, out)
	}
	return string(out)
}

func (s *site) addUser(name string, options ...string) harness.SMBClient {
	s.admin(append([]string{"user", "create", name}, options...)...)
	return harness.SMBClient{Addr: s.alice.Addr, User: name, Password: s.world.SMBPassword(s.t, name), Dir: s.t.TempDir()}
}

// run runs smbclient's commands as alice on the share main.
func (s *site) run(commands string, options ...string) string {
	s.t.Helper()
	out, err := s.alice.Run(s.t.Context(), "main", commands, options...)
	must(s.t, err)
	return out
}

// await waits until commands end with a status, or succeed if that is "".
func (s *site) await(c harness.SMBClient, share, commands, status string) {
	s.t.Helper()
	harness.Eventually(s.t, fmt.Sprintf("%s on %s gets %q", c.User, share, status), func() error {
		out, err := c.Run(s.t.Context(), share, commands)
		if status == "" {
			return err
		}
		if !strings.Contains(out, status) {
			return fmt.Errorf("%s: %s", commands, out)
		}
		return nil
	})
}

func (s *site) write(name, text string, mode os.FileMode) {
	s.t.Helper()
	must(s.t, os.WriteFile(filepath.Join(s.fuse, name), []byte(text), mode))
}

func (s *site) expect(got string, want ...string) {
	s.t.Helper()
	for _, text := range want {
		if !strings.Contains(got, text) {
			s.t.Errorf("%q is not in:\n%s", text, got)
		}
	}
}
