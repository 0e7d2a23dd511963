package main

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/protocols/fuse"
)

// machine returns the flags that a node needs only because it shares its machine with others.
func (s shell) machine(name string) string {
	return fmt.Sprintf(" --config ~/%s.toml --data ~/%[1]s", name)
}

func (s shell) hubMachine(name string) string {
	return fmt.Sprintf("%s --name %s --listen %s --cluster %s --api %s", s.machine(name), name, s.addr(), s.addr(), s.addr())
}

// fails checks that a command fails with an error that contains a text.
func (s shell) fails(line, text string) {
	s.t.Helper()
	if out, err := s.try(line); err == nil || !strings.Contains(err.Error(), text) {
		s.t.Errorf("spokefs %s: printed %q and failed with %v, want %q", line, out, err, text)
	}
}

// TestSevenCommandsSetUpAFabric follows the commands that 'hub init' prints, and writes no file itself.
func TestSevenCommandsSetUpAFabric(t *testing.T) {
	testenv.Long(t)
	if err := fuse.Available(); err != nil {
		harness.Lacking(t, err)
	}
	sh := newShell(t)
	minio := harness.OpenMinIO(t)
	sh.env = []string{"AWS_ACCESS_KEY_ID=" + minio.Access, "AWS_SECRET_ACCESS_KEY=" + minio.Secret}

	commands := 0
	run := func(line string) string { commands++; return sh.run(line) }
	start := func(line string) (*daemon, string) {
		commands++
		d := sh.start(line)
		return d, d.await("\nready\n")
	}
	first, printed := start("hub init --bucket s3://" + minio.Bucket + "/fabric --endpoint " + minio.Endpoint + " --encrypt" + sh.hubMachine("hub-1"))
	suggested := func(command string, replacements ...string) string {
		m := regexp.MustCompile(`(?m)^  spokefs (` + command + `.*)$`).FindStringSubmatch(printed)
		if m == nil {
			t.Fatalf("'hub init' does not suggest %q:\n%s", command, printed)
		}
		return strings.NewReplacer(replacements...).Replace(m[1])
	}
	for _, name := range []string{"hub-2", "hub-3"} {
		token := run(suggested("hub token"))
		start(suggested("hub join", "TOKEN", token, "KEYFILE", "hub-1.master-key") + sh.hubMachine(name))
	}
	token := run(suggested("spoke token", "SITE", "west"))
	start(suggested("spoke join", "TOKEN", token, "/mnt/main", "~/mnt") + sh.machine("west"))
	if machines, tokens := 4, 3; commands != machines+tokens {
		t.Errorf("the set-up took %d commands", commands)
	}

	content := strings.Repeat("large enough for the bucket\n", 10000)
	f, err := os.Create(sh.dir + "/mnt/file")
	must(t, err)
	defer f.Close()
	_, err = f.WriteString(content)
	must(t, err)
	must(t, f.Sync())
	must(t, f.Close())
	harness.Eventually(t, "three nodes are up", func() error {
		if nodes := sh.json("hub nodes --socket hub-1"); strings.Count(nodes, `"state":"up"`) != 3 {
			return fmt.Errorf("%s", nodes)
		}
		return nil
	})

	// The printed commands also lead to a first admin who is signed in elsewhere.
	sh.run(suggested("user create", "NAME", "alice"))
	laptop := shell{t: t, dir: t.TempDir()}
	login := laptop.command(suggested("login"))
	login.Stdin = strings.NewReader(sh.run(suggested("token create", "NAME", "alice")))
	if out, err := login.CombinedOutput(); err != nil {
		t.Fatalf("login: %v\n%s", err, out)
	}
	laptop.prints("spoke list", "west")

	// The files that were written are enough to start a node again, without the credentials in the environment.
	must(t, first.stop(syscall.SIGTERM))
	sh.env = nil
	sh.prints("cat main:/file --socket hub-3", strings.TrimSpace(content))
	sh.start(suggested("hub run")).await("ready\n")
	sh.prints("hub keys --socket hub-1", "main-")
}

func TestAFailedSetUpLeavesNothingBehind(t *testing.T) {
	sh := newShell(t)
	taken := sh.addr()
	hub := sh.start("hub init --bucket ./bucket --encrypt --json" + sh.hubMachine("hub") + " --listen " + taken)
	hub.await(`"ready": true`)
	original, err := os.ReadFile(sh.dir + "/hub.toml")
	must(t, err)
	hubToken, spokeToken := sh.run("hub token --socket hub"), sh.run("spoke token west --namespace main --socket hub")
	sh.write("short.key", "abc\n")

	second := sh.hubMachine("second")
	for line, want := range map[string]string{
		"hub init --bucket ./other" + sh.hubMachine("hub"):                                   "hub.toml already exists and is never replaced",
		"hub init --bucket ./other" + second + " --data ~/hub":                               "already holds a hub node",
		"hub init --bucket ./bucket --encrypt" + second:                                      "the bucket already belongs to a hub",
		"hub init --bucket ./other --encrypt" + second + " --listen " + taken:                "hub.listen: listen tcp " + taken,
		"hub init --bucket ./other --master-key short.key" + second:                          "--master-key",
		"hub init --bucket ./other --namespace My_Data" + second:                             "--namespace must be 3 to 63 characters",
		"hub init --bucket my-bucket" + second:                                               "--bucket must be s3://BUCKET",
		"hub join " + hubToken + " --bucket ./bucket" + second:                               "the bucket is encrypted",
		"hub join " + hubToken + " --bucket ./other" + second:                                "this node's bucket is not the hub's",
		"hub join " + spokeToken + " --bucket ./bucket --master-key hub.master-key" + second: "the token is for a spoke",
		"spoke join " + hubToken + sh.machine("second"):                                      "the token is for a hub node",
		"spoke join " + spokeToken + sh.machine("second") + " --nfs 2049":                    "spoke.nfs.listen must be host:port",
		"spoke join " + spokeToken + sh.machine("second") + " --no-start --mount typo=mnt":   "can mount only the portals [main]",
	} {
		sh.fails(line, want)
		if left, _ := filepath.Glob(sh.dir + "/second.*"); len(left) > 0 {
			t.Fatalf("spokefs %s left %v", line, left)
		}
	}
	sh.fails("hub join "+hubToken+" --bucket ./bucket --master-key hub.master-key"+second+" --name hub", "choose another name with --name")
	if now, err := os.ReadFile(sh.dir + "/hub.toml"); string(now) != string(original) {
		t.Errorf("the config file is now %q, %v", now, err)
	}

	// The tokens still work.
	for _, line := range []string{
		"spoke join " + spokeToken + sh.machine("second") + " --mount main=mnt",
		"hub join " + hubToken + " --bucket ./bucket --master-key hub.master-key" + sh.hubMachine("third"),
	} {
		if got := sh.json(line + " --no-start"); !strings.Contains(got, `.toml","purpose":"start the node"`) {
			t.Errorf("%s: %s", line, got)
		}
	}
}

func TestUmount(t *testing.T) {
	testenv.Long(t)
	if err := fuse.Available(); err != nil {
		harness.Lacking(t, err)
	}
	sh := newShell(t)
	sh.startHub()
	spoke := sh.startSpoke("fuse = [{portal = 'data', dir = '~/mnt'}]")
	must(t, os.Symlink("mnt", sh.dir+"/link"))
	f, err := os.Create(sh.dir + "/mnt/open")
	must(t, err)
	defer f.Close()
	sh.fails("umount mnt", "mnt")
	sh.fails("umount hub", "nothing is mounted on hub")
	sh.json("umount link --lazy")
	_, err = f.WriteString("after the unmount")
	must(t, err)
	must(t, f.Close())
	sh.prints("cat data:/open --socket hub", "after the unmount")
	harness.Eventually(t, "the spoke forgets the mount", func() error {
		if status := sh.json("status --socket spoke"); strings.Contains(status, `"protocol":"fuse"`) {
			return fmt.Errorf("%s", status)
		}
		return nil
	})

	must(t, spoke.cmd.Process.Signal(syscall.SIGHUP))
	spoke.await("config reloaded")
	spoke.stop(syscall.SIGKILL)
	sh.run("umount mnt/")
	if entries, err := os.ReadDir(sh.dir + "/mnt"); err != nil || len(entries) > 0 {
		t.Errorf("after a dead mount was removed: %v, %v", entries, err)
	}
}

func TestASpokeTellsSystemdOfItsMountsAndWarnsOfHiddenFiles(t *testing.T) {
	testenv.Long(t)
	if err := fuse.Available(); err != nil {
		harness.Lacking(t, err)
	}
	sh := newShell(t)
	sh.startHub()
	sh.write("file", "at the hub")
	sh.run("cp file data:/file --socket hub")
	must(t, os.Mkdir(sh.dir+"/mnt", 0o755))
	sh.write("mnt/stray", "written while nothing was mounted")
	manager, err := net.ListenPacket("unixgram", sh.dir+"/notify")
	must(t, err)
	defer manager.Close()
	sh.run("spoke join " + sh.run("spoke token west --namespace data --socket hub") + " --data spoke")
	sh.write("spoke.toml", "[spoke]\ndata = 'spoke'\nfuse = [{portal = 'data', dir = '~/mnt'}]")
	sh.env = []string{"NOTIFY_SOCKET=" + sh.dir + "/notify"}
	spoke := sh.start("spoke run spoke.toml")

	must(t, manager.SetDeadline(time.Now().Add(2*time.Minute)))
	notice := make([]byte, 100)
	n, _, err := manager.ReadFrom(notice)
	if string(notice[:n]) != "READY=1" {
		t.Fatalf("systemd was told %q, %v", notice[:n], err)
	}
	if got, err := os.ReadFile(sh.dir + "/mnt/file"); string(got) != "at the hub" {
		t.Errorf("once the spoke is ready, its mount has %q, %v", got, err)
	}
	spoke.await("the mount hides files")
	spoke.stop(syscall.SIGTERM)
}
