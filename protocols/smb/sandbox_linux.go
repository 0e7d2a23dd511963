package smb

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// inSandbox runs work on a thread with a mount namespace of its own, and waits for it. The files, mounts and processes
// that work makes on that goroutine are in the namespace. The thread ends with it, and so do those processes.
func inSandbox(work func() error) error {
	result := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() == unix.Getpid() { // the main thread stands for the process in /proc/self
			defer runtime.UnlockOSThread()
			result <- inSandbox(work)
			return
		}
		if err := enterSandbox(); err != nil {
			result <- fmt.Errorf("cannot make a mount namespace for Samba, which needs root with CAP_SYS_ADMIN: %w", err)
			return
		}
		result <- work()
	}()
	return <-result
}

func enterSandbox() error {
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return err
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
		return err
	}
	unix.Umask(0o022) // it is this thread's own by now
	if err := errors.Join(unix.Chdir("/"), dropMounts()); err != nil {
		return err
	}
	// This also hides the sockets of nscd, sssd, winbind and the machine's own Samba.
	for _, dir := range []string{"/run", "/var/lib/samba", "/var/cache/samba", "/var/log/samba"} {
		if err := mountMemory(dir); err != nil && (dir == "/run" || !errors.Is(err, unix.ENOENT)) {
			return err
		}
	}
	for _, dir := range []string{"private", "lock", "state", "cache", "pid", "ncalrpc", "log", "shares", "connections", "etc"} {
		if err := os.MkdirAll(filepath.Join(home, dir), 0o755); err != nil {
			return err
		}
	}
	return errors.Join(os.Chmod(home+"/private", 0o700), os.Chmod(connectionsDir, os.ModeSticky|0o733), replaceEtc())
}

// neededHelpers are the one that lists shares, and the registry without which that does not start.
var neededHelpers = []string{"rpcd_classic", "rpcd_winreg"}

// hideHelpers covers the other programs in dir that serve remote calls, above all the one for accounts. Samba starts any
// that it finds, and has no setting to choose among them. It must be called in the sandbox.
func hideHelpers(dir string) error {
	if dir == "" {
		return nil
	}
	entries, err := os.ReadDir(dir)
	errs := []error{err}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), "rpcd_") && !slices.Contains(neededHelpers, e.Name()) {
			errs = append(errs, unix.Mount(os.DevNull, filepath.Join(dir, e.Name()), "", unix.MS_BIND, ""))
		}
	}
	return errors.Join(errs...)
}

func mountMemory(dir string) error {
	return unix.Mount("spokefs-smb", dir, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=755")
}

// dropMounts detaches the namespace's copies of spokefs mounts, which would keep those alive after they are unmounted.
func dropMounts() error {
	table, err := os.ReadFile("/proc/thread-self/mounts")
	unescape := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)
	for line := range strings.Lines(string(table)) {
		if f := strings.Fields(line); len(f) > 2 && f[2] == "fuse.spokefs" {
			unix.Unmount(unescape.Replace(f[1]), unix.MNT_DETACH) // it may have gone with its parent
		}
	}
	return err
}

// ownEtc are the entries of /etc that the sandbox does not take from the machine.
var ownEtc = []string{"passwd", "group", "shadow", "gshadow", "nsswitch.conf", "samba", "krb5.keytab"}

// replaceEtc makes /etc a directory of links to the machine's, so that single files can be replaced atomically.
func replaceEtc() error {
	const machine = home + "/etc"
	if err := unix.Mount("/etc", machine, "", unix.MS_BIND|unix.MS_REC, ""); err != nil {
		return err
	}
	entries, err := os.ReadDir(machine)
	if err == nil {
		err = mountMemory("/etc")
	}
	for _, e := range entries {
		if err != nil || slices.Contains(ownEtc, e.Name()) {
			continue
		}
		target := filepath.Join(machine, e.Name())
		if link, err := os.Readlink(target); err == nil { // it may be relative to /etc
			target = link
		}
		err = os.Symlink(target, filepath.Join("/etc", e.Name()))
	}
	if err != nil {
		return err
	}
	return os.WriteFile("/etc/nsswitch.conf", []byte("passwd: files\ngroup: files\nhosts: files\n"), 0o644)
}

// confined makes a process the first of a PID namespace, all of which ends with it.
// It gets SIGUSR2 when the sandbox's thread ends.
// It gets a session of its own because smbd signals its process group when it exits.
func confined() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWPID, Pdeathsig: unix.SIGUSR2, Setsid: true}
}

// detach ends a FUSE mount, also if files are open on it.
func detach(dir string) error { return unix.Unmount(dir, unix.MNT_FORCE|unix.MNT_DETACH) }
