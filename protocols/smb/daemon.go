package smb

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// programs are the paths of Samba's programs.
type programs struct {
	smbd, smbcontrol string
	helpers          string // the directory of those that serve remote calls, or ""
}

var errNoSamba = errors.New(
	"SMB needs Samba: install the packages samba and samba-vfs-modules on Debian or Ubuntu, or samba on RHEL, Fedora or SUSE")

// Available returns nil if this process can serve SMB, and otherwise the reason.
func Available() error {
	_, err := findSamba()
	if err == nil && os.Geteuid() != 0 {
		err = errors.New("SMB needs root, because Samba acts as each user")
	}
	return err
}

func findSamba() (p programs, err error) {
	if p.smbd, err = findProgram("smbd"); err != nil {
		return p, err
	}
	if p.smbcontrol, err = findProgram("smbcontrol"); err != nil {
		return p, err
	}
	options, err := exec.Command(p.smbd, "--build-options", "--configfile", os.DevNull).Output()
	if err != nil {
		return p, fmt.Errorf("%s does not run: %w", p.smbd, err)
	}
	_, modules, _ := strings.Cut(string(options), "MODULESDIR: ")
	modules, _, _ = strings.Cut(modules, "\n")
	if _, err := os.Stat(filepath.Join(modules, "vfs", "shadow_copy2.so")); err != nil {
		return p, fmt.Errorf("the module shadow_copy2 is not in %s. %w", modules, errNoSamba)
	}
	p.helpers = findHelpers(p.smbd, modules)
	return p, nil
}

// findHelpers looks where distributions keep the helpers, since smbd does not say.
func findHelpers(smbd, modules string) string {
	prefix := filepath.Dir(filepath.Dir(smbd))
	for _, dir := range []string{prefix + "/libexec/samba", "/usr/libexec/samba", prefix + "/lib/samba", modules, modules + "/samba"} {
		if _, err := os.Stat(filepath.Join(dir, "samba-dcerpcd")); err == nil {
			return dir
		}
	}
	return ""
}

// findProgram looks in the directories of PATH, and in the sbin beside each bin.
func findProgram(name string) (string, error) {
	for _, dir := range filepath.SplitList(os.Getenv("PATH")) {
		for _, dir := range []string{dir, filepath.Join(dir, "..", "sbin")} {
			if path, err := exec.LookPath(filepath.Join(dir, name)); err == nil && filepath.IsAbs(path) {
				return path, nil
			}
		}
	}
	return "", fmt.Errorf("%s was not found. %w", name, errNoSamba)
}

// initScript is the first process of smbd's PID namespace, and ends with smbd. It takes orders on descriptor 3, because
// Samba's process numbers mean nothing outside. Its arguments are the paths of smbd and smbcontrol.
//
// SIGUSR2 or the end of the orders means that the spoke has died. The script then aborts the mounts, which nobody outside
// the sandbox can reach: a killed spoke cannot exit while it waits for one of them.
const initScript = `
trap 'umount -c -i -n -f -l ` + sharesDir + `/* 2>/dev/null; exit 1' USR2
{ while read -r order pid; do
	case $order in
	reload) "$2" --configfile ` + configFile + ` smbd reload-config ;;
	end) kill "$pid" 2>/dev/null ;;
	tidy) for f in ` + connectionsDir + `/*; do pid=${f##*/}; kill -0 "${pid%%.*}" 2>/dev/null || rm -f "$f"; done ;;
	esac
done; kill -USR2 $$; } <&3 &
"$1" --configfile ` + configFile + ` --log-basename ` + logDir + ` --foreground --no-process-group --debug-stdout 3<&- &
wait $!
`

// daemon is one run of smbd.
type daemon struct {
	cmd     *exec.Cmd
	orders  *os.File
	started time.Time
	ended   chan struct{}
	err     error // why it ended; read after ended is closed
}

// keepDescriptors keeps this process's descriptors from its children. The FUSE library leaves a mount's connection open
// for them. Samba must not have that, and would hang forever on its own mount once the spoke is killed.
func keepDescriptors() error {
	all, err := os.ReadDir("/proc/self/fd")
	for _, e := range all {
		if fd, err := strconv.Atoi(e.Name()); err == nil && fd > syscall.Stderr {
			syscall.CloseOnExec(fd)
		}
	}
	return err
}

// startDaemon must be called in the sandbox.
func startDaemon(p programs, log *slog.Logger) (*daemon, error) {
	if err := keepDescriptors(); err != nil {
		return nil, err
	}
	in, orders, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer in.Close()
	cmd := exec.Command("/bin/sh", "-c", initScript, "spokefs-smb", p.smbd, p.smbcontrol)
	cmd.Env = []string{"PATH=/usr/local/bin:/usr/bin:/bin", "LC_ALL=C"} // and none of the spoke's secrets
	cmd.ExtraFiles, cmd.SysProcAttr = []*os.File{in}, confined()
	out, err := cmd.StdoutPipe()
	if err == nil {
		cmd.Stderr = cmd.Stdout
		err = cmd.Start()
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("starting smbd: %w", err), orders.Close())
	}
	d := &daemon{cmd: cmd, orders: orders, started: time.Now(), ended: make(chan struct{})}
	go func() {
		last := relay(out, log)
		cmd.Wait()
		d.err = fmt.Errorf("smbd ended with %v; its last message was %q", cmd.ProcessState, last)
		orders.Close()
		close(d.ended)
	}()
	return d, nil
}

// relay logs what Samba prints, and returns the last line.
func relay(out io.Reader, log *slog.Logger) (last string) {
	for lines := bufio.NewReader(out); ; {
		line, _, err := lines.ReadLine() // a long one comes in pieces
		if err != nil {
			return last
		}
		if text := strings.TrimSpace(string(line)); text != "" {
			log.Info("smbd", "message", text)
			last = text
		}
	}
}

func (d *daemon) running() bool {
	select {
	case <-d.ended:
		return false
	default:
		return true
	}
}

// order sends a line to initScript. If that takes no more orders, smbd is ended, and the next one starts up to date.
func (d *daemon) order(words ...any) {
	d.orders.SetWriteDeadline(time.Now().Add(startTime))
	if _, err := fmt.Fprintln(d.orders, words...); err != nil {
		d.cmd.Process.Kill()
	}
}
