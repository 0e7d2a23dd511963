package matrix

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
)

// TestUpAll follows what 'spokefs up --all' prints. It has a network namespace, so that the default ports are free.
func TestUpAll(t *testing.T) {
	harness.NeedSamba(t, "curl:curl")
	host := harness.OpenNet(t).Switch
	dir, err := os.MkdirTemp("", "up all") // short, for the admin socket
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	printed := startUp(t, host, dir)
	field := func(pattern string) string {
		m := regexp.MustCompile(pattern).FindStringSubmatch(printed)
		if m == nil {
			t.Fatalf("no %s in:\n%s", pattern, printed)
		}
		return m[1]
	}
	must(t, os.WriteFile(filepath.Join(field(`mounted on (.*)`), "greeting"), []byte("hello"), 0o644))

	shell := func(line string) *exec.Cmd { return exec.Command("sh", "-c", line+" --noproxy '*' -sS") }
	smb := harness.SMBClient{Addr: ":" + field(`smbclient .* -p (\d+)`), User: "up", Password: field(`-U up%(\S+)`), Dir: t.TempDir()}
	for _, cmd := range []*exec.Cmd{
		shell(field(`FTP +(curl .*)`)),
		shell(field(`HTTP +(curl .*)`)),
		shell(field(`HTTP +(curl .*) https`) + " -X PROPFIND -H 'Depth: 1' " + field(`WebDAV ([^,]+)`)),
		smb.Command(t.Context(), "smbclient", field(`smbclient (\S+)`), "-c", "ls"),
	} {
		var out []byte
		err := host.Do(func() (err error) { out, err = cmd.CombinedOutput(); return err })
		if err != nil || !strings.Contains(string(out), "greeting") {
			t.Errorf("%v: %v: %s", cmd.Args, err, out)
		}
	}
	must(t, host.Do(func() error {
		conn, err := harness.OpenSSH(t, "127.0.0.1:"+field(`sftp -P (\d+)`), "up", field(`\n +password (\S+)`))
		if err != nil {
			return err
		}
		return conn.Close()
	}))
}

// startUp runs 'spokefs up --all' until the test ends, and returns what it has printed.
func startUp(t *testing.T, host *harness.Host, dir string) (printed string) {
	binary, err := harness.Binary()
	must(t, err)
	out, err := os.Create(filepath.Join(t.TempDir(), "out"))
	must(t, err)
	defer out.Close()
	up := exec.Command(binary, "up", "--all", "--data", dir)
	up.Stdout, up.Stderr = out, out
	must(t, host.Do(up.Start))
	t.Cleanup(func() { must(t, errors.Join(up.Process.Signal(syscall.SIGINT), up.Wait())) })
	harness.Eventually(t, "it is up", func() error {
		text, _ := os.ReadFile(out.Name())
		if printed = string(text); !strings.Contains(printed, "Stop it with Ctrl-C") {
			return errors.New(printed)
		}
		return nil
	})
	return printed
}
