package console

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/spokefs/spokefs/cmd/spokefs/setup"
	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/protocols/fuse"
)

// terminal is a user's shell, with spokefs on its PATH and a home directory of its own.
type terminal struct {
	t    *testing.T
	home string
	env  []string
}

func newTerminal(t *testing.T) terminal {
	binary, err := harness.Binary()
	must(t, err)
	home, err := os.MkdirTemp("", "console") // short, for the admin socket
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(home) })
	return terminal{t, home, []string{"HOME=" + home, "PATH=" + filepath.Dir(binary) + ":" + os.Getenv("PATH"), "AWS_EC2_METADATA_DISABLED=true"}}
}

func (s terminal) command(line string) *exec.Cmd {
	cmd := exec.Command("sh", "-ec", line)
	cmd.Dir, cmd.Env = s.home, s.env
	return cmd
}

func (s terminal) run(line string) string {
	s.t.Helper()
	return strings.TrimSpace(output(s.t, s.command(line)))
}

// start runs a node until the test ends, and returns what it has printed up to a text.
func (s terminal) start(line, ready string) (printed string) {
	log, err := os.CreateTemp(s.home, "log")
	must(s.t, err)
	defer log.Close()
	cmd := s.command("exec " + line)
	cmd.Stdout, cmd.Stderr = log, log
	must(s.t, cmd.Start())
	s.t.Cleanup(func() {
		if err := errors.Join(cmd.Process.Signal(syscall.SIGTERM), cmd.Wait()); err != nil {
			s.t.Errorf("%s: %v", line, err)
		}
	})
	harness.Eventually(s.t, line, func() error {
		text, _ := os.ReadFile(log.Name())
		if printed = string(text); !strings.Contains(printed, ready) {
			return errors.New(printed)
		}
		return nil
	})
	return printed
}

func freeAddr(t *testing.T) string {
	addr, err := harness.FreeAddr()
	must(t, err)
	return addr
}

// up runs 'spokefs up', and returns its sign-in link and the console's address.
func (s terminal) up(flags string) (link, url string) {
	printed := s.start(fmt.Sprintf("spokefs up --hub %s --nfs %s --s3 %s %s", freeAddr(s.t), freeAddr(s.t), freeAddr(s.t), flags), "Stop it with Ctrl-C")
	link = regexp.MustCompile(`https://\S+`).FindString(printed)
	url, _, _ = strings.Cut(link, "/#")
	return link, url
}

// TestNewUser goes from 'spokefs up' to mounted portals, with only the lines that the console offers.
func TestNewUser(t *testing.T) {
	need(t, harness.Available)
	need(t, fuse.Available)
	need(t, func() error { _, err := exec.LookPath("aws"); return err })
	if _, err := os.Stat(setup.DefaultLayout(setup.Spoke).Data); err == nil {
		harness.Lacking(t, errors.New("this machine has a spoke of its own, which the copied 'spokefs mount' would use"))
	}
	sh := newTerminal(t)
	link, url := sh.up("--api " + freeAddr(t))
	hasGreeting := func(dir string) {
		t.Helper()
		if text, err := os.ReadFile(filepath.Join(dir, "greeting")); string(text) != "hello\n" {
			t.Errorf("%s has %q: %v", dir, text, err)
		}
	}
	var dir string
	browse(t, url, "newUser", actions{
		"link":      answers(link),
		"directory": func(name string) string { dir = filepath.Join(sh.home, name); return dir },
		"mount NFS": does(func(line string) {
			port, err := strconv.Atoi(regexp.MustCompile(`\bport=(\d+)`).FindStringSubmatch(line)[1])
			must(t, err)
			// The kernel that mounts is a guest, which reaches this machine's loopback under another address.
			script := strings.Replace(line, "127.0.0.1", "$SERVER", 1) + " && echo hello >/mnt/team/greeting && umount /mnt/team"
			if out, err := (harness.KernelNFS{NFS: port}).Run(t.Context(), script); err != nil {
				t.Fatalf("%s: %v\n%s", line, err, out)
			}
			hasGreeting(filepath.Join(sh.home, ".local/share/spokefs/mnt/teams/vision"))
		}),
		"mount FUSE": does(func(line string) {
			sh.run(line)
			hasGreeting(dir)
		}),
		"check volume": does(func(manifest string) { checkVolume(t, manifest) }),
		"list bucket": does(func(lines string) {
			harness.Eventually(t, "the spoke knows the key", func() error {
				if out, err := sh.command(lines).CombinedOutput(); err != nil || !bytes.Contains(out, []byte("greeting")) {
					return fmt.Errorf("%v: %s", err, out)
				}
				return nil
			})
		}),
		"join": does(func(line string) {
			sh.start(line+" --config lab.toml --data lab-data", "\nready\n") // instead of the machine's own directories
			hasGreeting(dir)
		}),
	})
}

// checkVolume checks that a manifest has a static volume of the portal "team", and a claim that binds it.
func checkVolume(t *testing.T, manifest string) {
	var objects [2]struct {
		Kind     string
		Metadata struct{ Name string }
		Spec     struct {
			VolumeName string `yaml:"volumeName"`
			CSI        struct {
				Driver           string
				VolumeAttributes map[string]string `yaml:"volumeAttributes"`
			}
		}
	}
	for i, text := range strings.SplitN(manifest, "---\n", 2) {
		must(t, yaml.Unmarshal([]byte(text), &objects[i]))
	}
	volume, claim := objects[0], objects[1]
	if csi := volume.Spec.CSI; volume.Kind != "PersistentVolume" || csi.Driver != "csi.spokefs.io" || csi.VolumeAttributes["portal"] != "team" ||
		claim.Kind != "PersistentVolumeClaim" || claim.Spec.VolumeName != volume.Metadata.Name {
		t.Errorf("the manifest is:\n%s", manifest)
	}
}

// Until its link is used, 'up' creates no user and so keeps its cluster version. A taken default port does not stop it.
func TestUpWithoutTheConsole(t *testing.T) {
	if l, err := net.Listen("tcp", "127.0.0.1:17443"); err == nil { // otherwise it is taken already
		defer l.Close()
	}
	level := func(flags string) (link string, version uint32) {
		sh := newTerminal(t)
		link, _ = sh.up(flags)
		hub := admin.Dial(filepath.Join(sh.home, ".local/share/spokefs/hub/admin.sock"))
		if users, err := hub.Users(t.Context()); err != nil || len(users) > 0 {
			t.Errorf("users: %v, %v", users, err)
		}
		status, err := hub.Status(t.Context())
		must(t, err)
		return link, status.Level
	}
	link, with := level("")
	none, without := level("--api off")
	if link == "" || none != "" || with != without {
		t.Errorf("the links are %q and %q, and the cluster versions %d and %d", link, none, with, without)
	}
}

func TestEmptyHub(t *testing.T) {
	sh := newTerminal(t)
	api := freeAddr(t)
	config := fmt.Sprintf("[hub]\ndata = '~/hub'\nlisten = %q\napi.listen = %q\n", freeAddr(t), api)
	must(t, os.WriteFile(filepath.Join(sh.home, "hub.toml"), []byte(config), 0o600))
	sh.start("spokefs hub hub.toml", "ready\n")
	browse(t, "https://"+api, "emptyHub", actions{"link": answers(sh.run("spokefs console --socket hub"))})
}
