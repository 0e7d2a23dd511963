package nfslock

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/e2e/nfsclient"
)

// startRpcbind starts an rpcbind with an empty table on a host that has its own /run.
func startRpcbind(t *testing.T, h *harness.Host) {
	cmd := exec.Command("rpcbind", "-f")
	must(t, h.Do(cmd.Start))
	t.Cleanup(func() { cmd.Process.Kill(); cmd.Wait() })
}

func output(h *harness.Host, args ...string) (string, error) {
	var out []byte
	err := h.Do(func() (err error) { out, err = exec.Command(args[0], args[1:]...).CombinedOutput(); return err })
	return string(out), err
}

// awaitTable waits until rpcbind lists the spoke's programs at a port, or none of them for port 0.
func awaitTable(t *testing.T, h *harness.Host, port int) {
	t.Helper()
	var want []string
	for _, entry := range []string{"100003 3 tcp", "100003 4 tcp", "100005 3 tcp", "100021 4 tcp", "100024 1 tcp", "100024 1 udp"} {
		if port != 0 {
			want = append(want, fmt.Sprint(entry, " ", port))
		}
	}
	harness.Eventually(t, "rpcbind's table", func() error {
		out, err := output(h, "rpcinfo", "-p", "127.0.0.1")
		var got []string
		for line := range strings.Lines(out) {
			if f := strings.Fields(line); len(f) >= 4 && f[0] != "program" && f[0] != "100000" {
				got = append(got, strings.Join(f[:4], " "))
			}
		}
		if slices.Sort(got); err != nil || !slices.Equal(got, want) {
			return fmt.Errorf("%v: %s", err, out)
		}
		return nil
	})
}

func TestRpcbind(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("rpcbind"); err != nil {
		harness.Lacking(t, err)
	}
	lan := harness.OpenNet(t)
	w := harness.Open(t, harness.Spec{Net: lan, Etc: map[string]string{}, Config: "[spoke.nfs]\nlisten = \":2049\"\n"})
	node, h := w.Hub, w.Hub.Host()
	startRpcbind(t, h) // later than the spoke
	awaitTable(t, h, 2049)
	if out, err := output(h, "showmount", "-e", "127.0.0.1"); err != nil || !strings.Contains(out, "/main") {
		t.Errorf("showmount: %v: %s", err, out)
	}

	node.Kill() // its entries stay
	node.SetConfig("[spoke.nfs]\nlisten = \":3049\"\nrpcbind = \"on\"\n")
	must(t, node.Start(t.Context()))
	awaitTable(t, h, 3049)

	binary, err := harness.Binary()
	must(t, err)
	rival := exec.Command(binary, "up", "--data", filepath.Join(w.Dir, "rival"), "--nfs", ":2049")
	log, err := os.Create(filepath.Join(w.Dir, "rival.log"))
	must(t, err)
	defer log.Close()
	rival.Stderr = log
	must(t, h.Do(rival.Start))
	defer rival.Process.Kill()
	harness.Eventually(t, "a second server leaves the entries alone", func() error {
		if text, _ := os.ReadFile(log.Name()); !strings.Contains(string(text), "nlockmgr belongs to another server, on port 3049") {
			return errors.New(string(text))
		}
		return nil
	})
	must(t, errors.Join(rival.Process.Signal(syscall.SIGTERM), rival.Wait()))
	awaitTable(t, h, 3049)

	must(t, node.Stop())
	awaitTable(t, h, 0)
}

func TestGroupsAreLookedUpOnTheServer(t *testing.T) {
	t.Parallel()
	var groups strings.Builder
	for gid := 5001; gid <= 5100; gid++ {
		fmt.Fprintf(&groups, "g%d:x:%d:ada\n", gid, gid)
	}
	etc := map[string]string{"passwd": "root:x:0:0::/:/bin/sh\nada:x:1001:1001::/:/bin/sh\n", "group": groups.String()}
	lan := harness.OpenNet(t)
	w := harness.Open(t, harness.Spec{Net: lan, Etc: etc, Config: "[spoke.nfs]\nlisten = \"127.0.0.1:2049\"\ngroups = \"server\"\n"})
	west, err := w.Join(t.Context(), "west", harness.Spec{Net: lan})
	must(t, err)
	dir := filepath.Join(w.Dir, "mnt")
	must(t, west.Mount(t.Context(), dir))
	for _, c := range []struct {
		uid, group uint32
		allowed    bool
	}{{1001, 5020, true}, {1001, 5100, true}, {1001, 5101, false}, {1002, 5020, false}} {
		name := fmt.Sprint(c.uid, "-", c.group)
		must(t, errors.Join(os.WriteFile(filepath.Join(dir, name), []byte("secret"), 0o640), os.Chown(filepath.Join(dir, name), 0, int(c.group))))
		var client *nfsclient.Client
		must(t, w.Hub.Host().Do(func() error { client, err = nfsclient.DialAs("127.0.0.1:2049", "/main", c.uid, 1001); return err }))
		if err := client.Read(name, io.Discard); (err == nil) != c.allowed {
			t.Errorf("user %d reads a file of group %d: %v", c.uid, c.group, err)
		}
		client.Close()
	}
}
