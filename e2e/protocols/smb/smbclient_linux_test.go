package smb

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
)

func TestSmbclient(t *testing.T) {
	harness.NeedSamba(t)
	before := machineState()
	s := openSite(t, nil)
	s.files()
	s.security()
	s.previousVersions()
	s.followsTheHub()
	s.supervision()
	if after := machineState(); !maps.Equal(before, after) {
		t.Errorf("the machine's own users or Samba files have changed:\n%v\n%v", before, after)
	}
}

// machineState describes the files that a system's own Samba would use.
func machineState() map[string]string {
	all := map[string]string{}
	for _, root := range []string{"/etc/samba", "/var/lib/samba", "/var/cache/samba", "/var/log/samba", "/run/samba", "/run/spokefs-smb"} {
		filepath.Walk(root, func(path string, info fs.FileInfo, err error) error {
			if err == nil {
				all[path] = fmt.Sprint(info.Size(), info.ModTime())
			}
			return nil
		})
	}
	for _, file := range []string{"/etc/passwd", "/etc/group"} { // other tests may install packages that add accounts
		text, _ := os.ReadFile(file)
		all[file] = fmt.Sprint(strings.Contains(string(text), "alice"))
	}
	return all
}

func (s *site) files() {
	t := s.t
	must(t, os.WriteFile(filepath.Join(s.alice.Dir, "local"), []byte("from SMB"), 0o600))
	s.run("mkdir d; put local d/f")
	info, err := os.Stat(filepath.Join(s.fuse, "d/f"))
	must(t, err)
	if st := info.Sys().(*syscall.Stat_t); st.Uid != 1001 || st.Gid != 100 || info.Size() != 8 || info.Mode() != 0o744 {
		t.Errorf("the new file: %d:%d, %d bytes, %v", st.Uid, st.Gid, info.Size(), info.Mode())
	}
	s.write("d/f", "from the other site", 0)
	s.expect(s.run("get d/f -"), "from the other site")

	s.write("team", "for group 200", 0o640)
	must(t, os.Chown(filepath.Join(s.fuse, "team"), 0, 200))
	s.expect(s.run("get team -"), "for group 200")
	s.write("private", "for root", 0o600)
	s.await(s.alice, "main", "get private -", "NT_STATUS_ACCESS_DENIED")
	must(t, os.Symlink("/etc/passwd", filepath.Join(s.fuse, "outside")))
	s.await(s.alice, "main", "get outside -", "NT_STATUS_OBJECT_NAME_NOT_FOUND")
}

// security checks sign-in, signing and encryption.
func (s *site) security() {
	wrong := s.alice
	wrong.Password = "wrong"
	s.await(wrong, "main", "ls", "NT_STATUS_LOGON_FAILURE")
	s.await(harness.SMBClient{Addr: s.alice.Addr, Dir: s.alice.Dir}, "main", "ls", "NT_STATUS_")
	s.run("ls", "--client-protection=encrypt")
	if !requiresSigning(s.t, s.alice.Addr) {
		s.t.Error("the server does not require signing")
	}
}

// requiresSigning reads the security mode from the reply to an SMB 2.1 NEGOTIATE.
func requiresSigning(t *testing.T, addr string) bool {
	const frame, header, body = 4, 64, 38
	request := make([]byte, frame+header+body)
	request[3] = header + body
	copy(request[frame:], "\xfeSMB\x40")
	copy(request[frame+header:], "\x24\x00\x01\x00\x01")
	copy(request[frame+header+body-2:], "\x10\x02")
	conn, err := net.Dial("tcp", addr)
	must(t, err)
	defer conn.Close()
	_, err = conn.Write(request)
	must(t, err)
	reply, err := bufio.NewReader(conn).Peek(frame + header + 4)
	must(t, err)
	return reply[frame+header] == 65 && reply[frame+header+2]&2 != 0
}

func (s *site) previousVersions() {
	s.write("d/report", "first draft", 0o644)
	s.admin("snapshot", "create", "main", "before-review")
	s.write("d/report", "second draft", 0)
	s.admin("snapshot", "create", "main:/d", "of-a-directory")
	s.write("d/report", "final text", 0)
	out, _ := s.alice.Run(s.t.Context(), "main", "allinfo d/report") // it reports a status for streams, which we lack
	versions := regexp.MustCompile(`(?m)^@GMT-[-0-9.]+`).FindAllString(out, -1)
	if len(versions) != 2 {
		s.t.Fatalf("versions %v in:\n%s", versions, out)
	}
	s.expect(s.run("get "+versions[0]+"/d/report -"), "second draft")
	s.expect(s.run("get "+versions[1]+"/d/report -"), "first draft")
	s.expect(s.run("get .snapshot/before-review/d/report -"), "first draft")
}

// session is an smbclient that stays connected.
type session struct {
	t   *testing.T
	in  *os.File
	log string
}

func (s *site) connect(c harness.SMBClient) *session {
	r, w, err := os.Pipe()
	must(s.t, err)
	defer r.Close()
	log, err := os.CreateTemp(c.Dir, "log")
	must(s.t, err)
	defer log.Close()
	cmd := c.Command(s.t.Context(), "smbclient", c.Share("main"))
	cmd.Stdin, cmd.Stdout, cmd.Stderr = r, log, log
	must(s.t, cmd.Start())
	s.t.Cleanup(func() { w.Close(); cmd.Wait() })
	open := &session{s.t, w, log.Name()}
	open.await("get team -", "for group 200", 1)
	return open
}

// await repeats a command until the session's output has a text so many times.
func (s *session) await(command, text string, times int) {
	s.t.Helper()
	harness.Eventually(s.t, command+" prints "+text, func() error {
		out, _ := os.ReadFile(s.log)
		if len(regexp.MustCompile(text).FindAll(out, -1)) >= times {
			return nil
		}
		fmt.Fprintln(s.in, command)
		return errors.New(string(out[max(0, len(out)-500):]))
	})
}

const disconnected = "NT_STATUS_(CONNECTION|INVALID_NETWORK|NETWORK|END_OF_FILE|IO_TIMEOUT)"

func (s *site) followsTheHub() {
	s.admin("portal", "create", "archive", "--namespace", "main", "--read-only")
	s.admin("portal", "create", "global", "--namespace", "main")
	s.admin("portal", "create", "nfs-only", "--namespace", "main", "--protocols", "nfs")
	carol := s.addUser("carol", "--uid", "1003", "--gids", "100", "--portals", "archive")
	bob := s.addUser("bob+x@example.org", "--uid", "1002", "--gids", "200")
	s.await(bob, "archive", "ls", "")
	s.await(s.alice, "archive", "put local new", "NT_STATUS_ACCESS_DENIED")
	s.await(s.alice, "nfs-only", "ls", "NT_STATUS_BAD_NETWORK_NAME")
	s.await(carol, "main", "ls", "NT_STATUS_ACCESS_DENIED")
	list, err := carol.Command(s.t.Context(), "smbclient", "-g", "-L", "127.0.0.1").CombinedOutput()
	if err != nil || !strings.Contains(string(list), "Disk|archive") || strings.Contains(string(list), "Disk|main") {
		s.t.Errorf("carol's shares: %v: %s", err, list)
	}
	s.awaitStatus("Samba running; shares: 2, users: 3", `portal "global" is not served over SMB`)

	staying, leaving := s.connect(s.alice), s.connect(bob)
	s.admin("user", "remove", bob.User)
	s.admin("portal", "remove", "archive")
	leaving.await("get team -", disconnected, 1)
	s.await(bob, "main", "ls", "NT_STATUS_LOGON_FAILURE")
	s.await(s.alice, "archive", "ls", "NT_STATUS_BAD_NETWORK_NAME")
	staying.await("get d/report -", "final text", 1)

	old := s.alice
	s.alice.Password = s.world.SMBPassword(s.t, "alice")
	staying.await("get team -", disconnected, 1)
	s.await(old, "main", "ls", "NT_STATUS_LOGON_FAILURE")
	s.await(s.alice, "main", "ls", "")
}

func (s *site) awaitStatus(texts ...string) {
	s.t.Helper()
	harness.Eventually(s.t, fmt.Sprint("the status has ", texts), func() error {
		out, _ := s.world.Spokefs("status", "--socket", s.spoke.Socket()) // it fails if there are problems
		for _, text := range texts {
			if !strings.Contains(string(out), text) {
				return errors.New(string(out))
			}
		}
		return nil
	})
}

// descendants returns the processes below one, parents first.
func descendants(pid int) (all []int) {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, list := range lists {
		text, _ := os.ReadFile(list)
		for field := range strings.FieldsSeq(string(text)) {
			child, _ := strconv.Atoi(field)
			all = append(append(all, child), descendants(child)...)
		}
	}
	return all
}

func (s *site) supervision() {
	t := s.t
	for _, pid := range descendants(s.spoke.PID()) {
		if name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid)); string(name) == "smbd\n" {
			must(t, syscall.Kill(pid, syscall.SIGKILL))
			break
		}
	}
	s.awaitStatus("Samba running", "restarts: 1")
	s.connect(s.alice)
	processes := descendants(s.spoke.PID())
	for _, pid := range processes { // with a mount's connection, Samba could wait for itself
		descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
		for _, link := range descriptors {
			if target, _ := os.Readlink(link); target == "/dev/fuse" {
				t.Fatalf("%s is a FUSE connection", link)
			}
		}
	}
	s.spoke.Kill()
	harness.Eventually(t, "Samba ends with the spoke", func() error {
		for _, pid := range processes {
			if args, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)); strings.Contains(string(args), "spokefs-smb") {
				return fmt.Errorf("%q runs", args)
			}
		}
		return nil
	})

	s.spoke.SetConfig(fmt.Sprintf("[spoke.smb]\nlisten = %q\nencryption = \"required\"\n", s.alice.Addr))
	must(t, s.spoke.Start(t.Context()))
	s.expect(s.run("get d/report -"), "final text")
	if out, err := s.alice.Run(t.Context(), "main", "ls", "--max-protocol=SMB2_10"); err == nil {
		t.Errorf("a client that cannot encrypt got in: %s", out)
	}
}

func TestMissingSambaIsNamed(t *testing.T) {
	binary, err := harness.Binary()
	must(t, err)
	dir := t.TempDir()
	conf := filepath.Join(dir, "hub.toml")
	text := fmt.Sprintf("[hub]\ndata = %q\nlisten = \"127.0.0.1:0\"\n[spoke]\ndata = %q\n[spoke.smb]\nlisten = \"127.0.0.1:0\"\n", dir+"/hub", dir+"/spoke")
	must(t, os.WriteFile(conf, []byte(text), 0o600))
	cmd := exec.CommandContext(t.Context(), binary, "hub", conf)
	cmd.Env = append(os.Environ(), "PATH="+dir)
	if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), "install the packages samba and samba-vfs-modules") {
		t.Errorf("%v: %s", err, out)
	}
}
