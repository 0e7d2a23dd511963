package smb

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
)

func TestShares(t *testing.T) {
	shared := openSite(t, nil, "rclone:rclone")
	for _, part := range []struct {
		name string
		run  func(*site)
	}{
		{"tenants stay apart", (*site).tenantsStayApart},
		{"the state directory is reserved", (*site).stateDirectory},
		{"deletes do not pass links", (*site).deletesAndLinks},
		{"nothing changes through a link", (*site).throughLinks},
		{"rclone copies files", (*site).rclone},
		{"a change of options disturbs nobody", (*site).changeOfOptions},
	} {
		t.Run(part.name, func(t *testing.T) {
			s := *shared
			s.t = t
			part.run(&s)
		})
	}
}

// output runs a program to its end.
func (s *site) output(command func(context.Context) *exec.Cmd) (string, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Minute)
	defer cancel()
	out, err := command(ctx).CombinedOutput()
	must(s.t, ctx.Err())
	return string(out), err
}

// Samba offers more than files. A user must get nothing from that but the list of the user's own shares.
func (s *site) tenantsStayApart() {
	for _, tenant := range []string{"acme", "other"} {
		s.admin("tenant", "create", tenant)
		s.admin("namespace", "create", tenant+"-data", "--tenant", tenant)
		s.admin("portal", "create", tenant+"-data", "--namespace", tenant+"-data", "--no-root-squash")
		s.admin("spoke", "grant", "east", tenant+"-data")
	}
	root := s.addUser("acme-root", "--tenant", "acme", "--uid", "0")
	ann := s.addUser("ann", "--tenant", "acme", "--uid", "2001", "--gids", "0")
	olga := s.addUser("olga", "--tenant", "other", "--uid", "2002")
	s.await(ann, "acme-data", "ls", "")
	s.await(olga, "other-data", "ls", "")
	s.connectTo(olga, "other-data")
	s.await(ann, "other-data", "ls", "NT_STATUS_ACCESS_DENIED")
	s.await(root, "acme-data", "ls", "NT_STATUS_LOGON_FAILURE")
	s.awaitStatus(`user "acme-root" cannot use SMB`)

	const closed, denied = "Could not initialise", "ACCESS_DENIED"
	for command, want := range map[string]string{
		"netshareenumall":                          "acme-data",
		"enumdomusers":                             closed,
		"setuserinfo2 olga 23 another-password":    closed,
		"chgpasswd2 ann " + ann.Password + " 1234": closed,
		"lookupsids S-1-22-1-2002":                 closed,
		"dsroledominfo":                            closed,
		"enumprinters":                             closed,
		"fss_get_sup_version":                      closed,
		"netsessenum":                              denied,
		"netconnenum":                              denied,
		"netfileenum":                              denied,
		"netsharedel acme-data":                    denied,
		"wkssvc_enumerateusers":                    denied,
	} {
		out, _ := s.output(func(ctx context.Context) *exec.Cmd { return ann.Command(ctx, "rpcclient", "127.0.0.1", "-c", command) })
		if !strings.Contains(out, want) || strings.Contains(out, "olga") || strings.Contains(out, "other-data") {
			s.t.Errorf("%s: want %q, got:\n%s", command, want, out)
		}
	}
	for share, c := range map[string]harness.SMBClient{"acme-data": ann, "other-data": olga} {
		if _, err := c.Run(s.t.Context(), share, "ls"); err != nil {
			s.t.Errorf("the password of %s has changed: %v", c.User, err)
		}
	}
}

func (s *site) connectTo(c harness.SMBClient, share string) *harness.SMBSession {
	c.Dir = s.t.TempDir()
	return c.Connect(s.t, share)
}

// mkdir makes directories that everybody may change.
func (s *site) mkdir(names ...string) {
	for _, name := range names {
		must(s.t, os.Mkdir(filepath.Join(s.fuse, name), 0o777))
		must(s.t, os.Chmod(filepath.Join(s.fuse, name), 0o777))
	}
}

func (s *site) stateDirectory() {
	s.mkdir("used", "used/.spokefs", "fresh")
	must(s.t, os.Chmod(filepath.Join(s.fuse, "used/.spokefs"), 0o700))
	for _, name := range []string{"used", "fresh"} {
		s.admin("portal", "create", name, "--namespace", "main", "--path", "/"+name)
	}
	s.await(s.alice, "fresh", "put client.conf file", "")
	if out, err := s.alice.Run(s.t.Context(), "used", "recurse; ls"); err != nil || strings.Contains(out, ".spokefs") {
		s.t.Errorf("the listing: %v: %s", err, out)
	}
	for _, command := range []string{"put client.conf .spokefs", "mkdir .spokefs", "rename file .spokefs", "hardlink file .spokefs"} {
		_, err := s.alice.Run(s.t.Context(), "fresh", command)
		if _, missing := os.Lstat(filepath.Join(s.fuse, "fresh/.spokefs")); err == nil || missing == nil {
			s.t.Fatalf("%s is not refused", command)
		}
	}
}

func (s *site) deletesAndLinks() {
	s.mkdir("kept", "empty")
	s.write("kept/file", "precious", 0o777)
	for name, remove := range map[string]func(dir string){
		"deltree": func(dir string) { s.run("deltree " + dir) },
		"purge":   func(dir string) { s.runRclone("purge", "lab:main/"+dir) },
		"sync":    func(dir string) { s.runRclone("sync", filepath.Join(s.fuse, "empty"), "lab:main/"+dir) },
	} {
		s.mkdir(name, name+"/sub")
		for link, target := range map[string]string{"sub/dir": "../../kept", "chain": "sub/dir/.", "file": "../kept/file"} {
			must(s.t, os.Symlink(target, filepath.Join(s.fuse, name, link)))
		}
		s.expect(s.run("get "+name+"/sub/dir/file -"), "precious")
		remove(name)
		if text, err := os.ReadFile(filepath.Join(s.fuse, "kept/file")); err != nil || string(text) != "precious" {
			s.t.Fatalf("after %s: %q, %v", name, text, err)
		}
		if _, err := os.Lstat(filepath.Join(s.fuse, name)); err == nil && name != "sync" {
			s.t.Errorf("%s leaves its directory", name)
		}
	}
}

func (s *site) throughLinks() {
	s.mkdir("set", "set/empty", "run", "closed", "closed/inner", "source", "source/input")
	for name, text := range map[string]string{
		"set/shard": "precious", "beside": "outer", "run/log": "log", "closed/inner/file": "secret", "source/input/shard": "other",
	} {
		s.write(name, text, 0o666)
		must(s.t, os.Chmod(filepath.Join(s.fuse, name), 0o666)) // despite the umask, so that only the link can refuse
	}
	must(s.t, os.Chmod(filepath.Join(s.fuse, "closed"), 0o700))
	for link, target := range map[string]string{
		"run/input": "../set", "set/up": "../beside", "set/back": "../run/", "run/inner": "../closed/inner",
	} {
		must(s.t, os.Symlink(target, filepath.Join(s.fuse, link)))
	}
	s.expect(s.run("ls run/input/*"), "shard", "empty")
	s.expect(s.run("get run/input/up -"), "outer")
	s.expect(s.run("get run/input/back/input/shard -"), "precious")
	s.expect(s.run("scopy run/input/shard run/copied; get run/copied -"), "precious")
	s.await(s.alice, "main", "get run/inner/file -", "NT_STATUS_ACCESS_DENIED")

	local := filepath.Join(s.fuse, "source/input/shard")
	for _, command := range []string{
		"put " + local + " run/input/shard", "put " + local + " run/input/new", "put " + local + " run/input/up", "del run/input/shard",
		"mkdir run/input/new", "rmdir run/input/empty", "rename run/input/shard run/taken", "rename run/log run/input/log",
	} {
		out, _ := s.alice.Run(s.t.Context(), "main", command) // smbclient's exit status misses some failures
		if !strings.Contains(out, "NT_STATUS_ACCESS_DENIED") && !strings.Contains(out, "NT_STATUS_MEDIA_WRITE_PROTECTED") {
			s.t.Errorf("%s: %s", command, out)
		}
	}
	if out, err := s.tryRclone("sync", filepath.Join(s.fuse, "source"), "lab:main/run"); err == nil {
		s.t.Errorf("rclone sync writes through a link: %s", out)
	}
	if entries, err := os.ReadDir(filepath.Join(s.fuse, "set")); err != nil || len(entries) != 4 {
		s.t.Errorf("the target has %v: %v", entries, err)
	}
	s.expect(s.run("get set/shard -; get beside -"), "precious", "outer")
	s.run("put " + local + " set/shard")
	s.expect(s.run("get run/input/shard -"), "other")
}

func (s *site) runRclone(args ...string) {
	s.t.Helper()
	if out, err := s.tryRclone(args...); err != nil {
		s.t.Fatalf("rclone %v: %v: %s", args, err, out)
	}
}

func (s *site) tryRclone(args ...string) (string, error) {
	rclone := func(args ...string) (string, error) {
		return s.output(func(ctx context.Context) *exec.Cmd { return exec.CommandContext(ctx, "rclone", args...) })
	}
	conf := filepath.Join(s.t.TempDir(), "rclone.conf")
	host, port, _ := strings.Cut(s.alice.Addr, ":")
	secret, err := rclone("--config", os.DevNull, "obscure", s.alice.Password)
	must(s.t, err)
	must(s.t, os.WriteFile(conf,
		fmt.Appendf(nil, "[lab]\ntype = smb\nhost = %s\nport = %s\nuser = alice\npass = %s", host, port, secret), 0o600))
	return rclone(append([]string{"--config", conf, "--retries", "1", "--low-level-retries", "1"}, args...)...)
}

func (s *site) rclone() {
	up, down, content := s.t.TempDir(), s.t.TempDir(), make([]byte, 300_000)
	rand.Read(content)
	for i := range 20 {
		must(s.t, os.WriteFile(filepath.Join(up, fmt.Sprint(i)), content, 0o644))
	}
	s.mkdir("copied")
	s.runRclone("copy", up, "lab:main/copied")
	s.runRclone("copy", "lab:main/copied", down)
	for i := range 20 {
		if got, err := os.ReadFile(filepath.Join(down, fmt.Sprint(i))); err != nil || !bytes.Equal(got, content) {
			s.t.Errorf("file %d has %d bytes: %v", i, len(got), err)
		}
	}
}

// If the share got a new mount, a request that arrived meanwhile would be refused.
func (s *site) changeOfOptions() {
	s.write("steady", "text", 0o644)
	session := s.connectTo(s.alice, "main")
	s.admin("portal", "create", "main", "--namespace", "main", "--audit", "--clients", "10.0.0.0/8")
	s.admin("portal", "create", "later", "--namespace", "main")
	s.await(s.alice, "later", "ls", "")
	must(s.t, session.Get("steady"))
}
