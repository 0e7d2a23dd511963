package setup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/internal/retry"
)

// hubUser is the user of the hub's unit. A spoke's unit runs as root, to mount for all users.
const hubUser = "spokefs"

// Unit returns the name of the role's systemd unit.
func (r Role) Unit() string { return "spokefs-" + string(r) + ".service" }

// HasService reports whether this process can start the node as a service: it runs as root under systemd, a package
// has installed the unit, and the config file is the one that the unit names.
func (l Layout) HasService() bool {
	if _, err := os.Stat("/run/systemd/system"); err != nil || os.Geteuid() != 0 || l.Config != systemLayout(l.Role).Config {
		return false
	}
	return exec.Command("systemctl", "cat", l.Role.Unit()).Run() == nil
}

// startTimeout is how long a new node's service may take until it serves.
const startTimeout = 2 * time.Minute

// StartService enables and starts the node's unit, and waits until the node serves.
func (r *Result) StartService(ctx context.Context) error {
	if r.Role == Hub {
		if err := r.giveToHubUser(); err != nil {
			return err
		}
	}
	unit := r.Role.Unit()
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if out, err := exec.CommandContext(ctx, "systemctl", "enable", "--now", unit).CombinedOutput(); err != nil {
		return fmt.Errorf("%s does not start; 'journalctl -u %[1]s' has the reason: %w: %s", unit, err, bytes.TrimSpace(out))
	}
	err := AwaitNode(ctx, r.Data, func() bool { return exec.Command("systemctl", "is-active", "--quiet", unit).Run() == nil })
	if err != nil {
		return fmt.Errorf("%s does not serve; 'journalctl -u %[1]s' has the reason: %w", unit, err)
	}
	return nil
}

// AwaitNode waits until the node with that data directory serves. It gives up, with the node's last error, when ctx
// ends or alive returns false.
func AwaitNode(ctx context.Context, data string, alive func() bool) error {
	node := admin.Dial(filepath.Join(data, "admin.sock"))
	for {
		_, err := node.Status(ctx)
		if err == nil || !alive() {
			return err
		}
		if !retry.Sleep(ctx, 200*time.Millisecond) {
			return err
		}
	}
}

// giveToHubUser changes the owner of the files that only the hub may access.
func (r *Result) giveToHubUser() error {
	u, err := user.Lookup(hubUser)
	if err != nil {
		return err
	}
	uid, _ := strconv.Atoi(u.Uid) // they are numbers on Linux
	gid, _ := strconv.Atoi(u.Gid)
	hub := r.Settings.Hub
	var errs []error
	for _, file := range []string{hub.Bucket.Credentials, hub.Encryption.KeyFile} {
		if file != "" {
			errs = append(errs, os.Lchown(file, uid, gid))
		}
	}
	for _, dir := range r.newDirs { // never one that has somebody else's files
		errs = append(errs, os.MkdirAll(dir, 0o700), chownTree(dir, uid, gid))
	}
	return errors.Join(errs...)
}

// chownTree does not follow links out of the tree.
func chownTree(path string, uid, gid int) error {
	root, err := os.OpenRoot(path)
	if err != nil {
		return err
	}
	defer root.Close()
	return fs.WalkDir(root.FS(), ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return root.Lchown(name, uid, gid)
	})
}
