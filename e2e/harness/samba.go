package harness

import (
	"context"
	_ "embed"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/spokefs/spokefs/fabric/admin"
)

//go:embed testdata/samba.sh
var sambaScript string

// NeedSamba installs Samba and smbclient unless they are there, and more packages given as "COMMAND:PACKAGE".
func NeedSamba(t TB, more ...string) {
	t.Helper()
	Root(t)
	args := []string{
		"-c", sambaScript, "samba.sh", "smbd:samba", "smbclient:smbclient", "/usr/lib*/*/samba/vfs/shadow_copy2.so:samba-vfs-modules",
	}
	if out, err := exec.Command("bash", append(args, more...)...).CombinedOutput(); err != nil {
		Lacking(t, fmt.Errorf("installing Samba: %w: %s", err, out[max(0, len(out)-2000):]))
	}
}

// SMBClient runs smbclient as one user.
type SMBClient struct {
	Addr, User, Password string
	// Dir is a folder of the test's, for smbclient's configuration and state. It is also the local directory.
	Dir string
}

// Command returns one of Samba's client programs, with the options that all of them need.
func (c SMBClient) Command(ctx context.Context, program string, args ...string) *exec.Cmd {
	conf := filepath.Join(c.Dir, "client.conf")
	var text strings.Builder
	text.WriteString("[global]\n")
	for _, key := range []string{"private dir", "lock directory", "state directory", "cache directory"} {
		fmt.Fprintf(&text, "%s = %s\n", key, c.Dir)
	}
	if _, err := os.Stat(conf); err != nil {
		os.WriteFile(conf, []byte(text.String()), 0o600) // without it the program fails, and says why
	}
	_, port, _ := net.SplitHostPort(c.Addr)
	all := []string{"--configfile", conf, "-p", port, "--use-kerberos=off", "-U", c.User + "%" + c.Password}
	cmd := exec.CommandContext(ctx, program, append(all, args...)...)
	cmd.Dir, cmd.Env = c.Dir, append(os.Environ(), "TZ=UTC", "LC_ALL=C.UTF-8")
	return cmd
}

// Share returns the UNC path of a share.
func (c SMBClient) Share(name string) string {
	host, _, _ := net.SplitHostPort(c.Addr)
	return "//" + host + "/" + name
}

// Run runs smbclient's commands on a share. smbclient ignores some failures, so any status in its output is an error.
func (c SMBClient) Run(ctx context.Context, share, commands string, options ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, hung)
	defer cancel()
	out, err := c.Command(ctx, "smbclient", append(options, c.Share(share), "-c", commands)...).CombinedOutput()
	if err != nil || strings.Contains(string(out), "NT_STATUS_") {
		return string(out), fmt.Errorf("smbclient %s: %v: %s", commands, err, out)
	}
	return string(out), nil
}

// SMBPassword gives a user a new SMB password, and returns it.
func (w *World) SMBPassword(t TB, user string) string {
	t.Helper()
	reply, err := w.Hub.Admin.SetSMBPassword(t.Context(), admin.SMBPasswordRequest{User: user})
	if err != nil {
		t.Fatal(err)
	}
	return reply.Password
}
