package main

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/protocols/fuse"
)

func TestTheFirstWriteSucceedsWithAllDefaults(t *testing.T) {
	testenv.Long(t)
	if err := fuse.Available(); err != nil {
		harness.Lacking(t, err)
	}
	harness.Root(t)
	sh := newShell(t)
	must(t, os.Chmod(sh.dir, 0o755))
	sh.startHub()
	key := strings.FieldsFunc(sh.run("key create --socket hub"), func(r rune) bool { return r == '=' || r == '\n' })
	nfs, s3 := sh.addr(), sh.addr()
	sh.startSpoke(fmt.Sprintf("nfs.listen = %q\ns3.listen = %q\n[[spoke.fuse]]\nportal = 'data'\ndir = '~/mnt'\n", nfs, s3))

	must(t, putObject(t, harness.S3("http://"+s3, key[1], key[3]), "data", "s3"))
	must(t, writeOverNFS(t, nfs, "/data", 0, "nfs-root"))
	must(t, writeOverNFS(t, nfs, "/data", 1000, "nfs-user"))
	touch := exec.Command("touch", sh.dir+"/mnt/fuse")
	touch.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 1000, Gid: 1000}}
	must(t, touch.Run())
	if got := sh.run("ls data:/ --socket hub"); len(strings.Fields(got)) != 4 {
		t.Errorf("the hub lists %q", got)
	}
}

func TestFlagsAcceptWhatPeopleType(t *testing.T) {
	testenv.Long(t)
	sh := newShell(t)
	sh.startHub()
	hub, ctx := admin.Dial(sh.dir+"/hub/admin.sock"), t.Context()
	run := func(args ...string) {
		t.Helper()
		cmd := sh.command("--socket=~/hub")
		cmd.Args = slices.Insert(cmd.Args, 1, args...)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%q: %s", args, out)
		}
	}
	run("portal", "create", "sub", "--namespace", "data", "--path", "a/b/", "--protocols", "NFS, s3", "--clients", "10.0.0.5, ::1,10.1.0.0/16",
		"--durable", "Spoke", "--stale-ok", "2d")
	got, err := portalNamed(ctx, hub, "sub")
	if err != nil || fmt.Sprint(got.Path, got.Protocols, got.Clients, got.DurableAtSpoke, got.StaleOK) != "/a/b[nfs s3] [10.0.0.5/32 ::1/128 10.1.0.0/16] true 48h0m0s" {
		t.Errorf("portal: %+v, %v", got, err)
	}
	run("spoke", "grant", "west", "data", "--bytes", "1.5 tb", "--protocols", "FUSE", "--uids", "1000 - 1999, 7")
	sh.prints("spoke list --socket hub", "data (uids 1000-1999, uids 7-7, 1.4 TiB, fuse)")
	run("snapshot", "schedule", "data", "--keep", "1d=7")
	sh.prints("snapshot schedule data --socket hub", "24h0m0s  7")

	run("namespace", "create", "owned", "--owner", "1000:100")
	run("namespace", "create", "shared", "--owner", "root", "--mode", "2775")
	for name, want := range map[string]string{"data": "0:0 1777", "owned": "1000:100 755", "shared": "0:0 2775"} {
		run("snapshot", "create", name, "now") // a listing of .snapshot shows the root's attributes
		roots, err := hub.List(ctx, name, "/.snapshot")
		must(t, err)
		if a := roots[len(roots)-1].Attr; fmt.Sprintf("%d:%d %o", a.UID, a.GID, a.Mode) != want {
			t.Errorf("the root of %s is %+v, want %s", name, a, want)
		}
	}

	for line, want := range map[string]string{
		"namespace create bad --mode 999":                    `--mode must be octal, such as 755 or 2775, got "999"`,
		"namespace create bad --owner no-such-user":          `--owner must be USER or USER:GROUP`,
		"portal create bad --namespace data --protocols afp": `--protocols must be among nfs, fuse, s3, smb, sftp, ftp, http, got "afp"`,
		"portal create bad --namespace data --clients host":  `got "host"`,
		"portal create bad --namespace data --fail-after 1M": `--fail-after: duration "1M" is ambiguous`,
		"quota set data --bytes 1,5TB":                       `--bytes: invalid size "1,5TB"`,
	} {
		if _, err := sh.try(line + " --socket hub"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", line, err)
		}
	}
	if _, err := sh.try("cat data:/typo --socket hub"); fmt.Sprint(err) != "spokefs: /typo: not exist" {
		t.Errorf("a missing file: %v", err)
	}
}

func TestFileNamesStayText(t *testing.T) {
	sh := newShell(t)
	sh.startHub()
	const name, shown = "é\x1b[2J\n\t\xff\u202e", `é\x1b[2J\n\t\xff\u202e`
	must(t, os.Mkdir(sh.dir+"/in", 0o700))
	sh.write("in/"+name, "content")
	sh.run("cp -r in data:/dir --socket hub")
	for _, line := range []string{"ls data:/dir", "ls -l data:/dir"} {
		if got := sh.run(line + " --socket hub"); !strings.HasSuffix(got, shown) {
			t.Errorf("%s: %q", line, got)
		}
	}
	if _, err := sh.try("cat data:/" + name + " --socket hub"); err == nil || strings.ContainsAny(err.Error(), "\x1b\u202e") {
		t.Errorf("an error: %q", err)
	}
	sh.run("cp -r data:/dir out --socket hub")
	if got, err := os.ReadFile(sh.dir + "/out/" + name); string(got) != "content" {
		t.Errorf("copied back: %q, %v", got, err)
	}
}

func TestASpokeReportsTroubleWithItsHub(t *testing.T) {
	testenv.Long(t)
	sh := newShell(t)
	hub := sh.startHub()
	spoke := sh.startSpoke("")
	if status := sh.run("status --socket spoke"); strings.Contains(status, "PROBLEM") {
		t.Errorf("a healthy spoke:\n%s", status)
	}
	hub.stop(syscall.SIGTERM)
	sh.prints("status --socket spoke", "PROBLEM: cannot reach the hub at 127.0.0.1:")
	spoke.stop(syscall.SIGKILL)

	spoke = sh.start("spoke run spoke.toml")
	spoke.await("connection refused")
	sh.prints("status --socket spoke", "still starting: unavailable: cannot reach the hub")
	if err := spoke.stop(syscall.SIGTERM); err != nil {
		t.Errorf("a stop during the start: %v", err)
	}
	spoke = sh.start("spoke run spoke.toml")
	spoke.await("connection refused")
	sh.start("hub hub.toml").await("ready\n")
	spoke.await("ready\n")

	sh.run("spoke revoke west --socket hub")
	sh.prints("status --socket spoke", "PROBLEM: this spoke is revoked")
	spoke.await("this spoke is revoked")
}

func TestAHubReportsDeadNodesAndALostMajority(t *testing.T) {
	testenv.Long(t)
	sh := newShell(t)
	var nodes []*daemon
	for i := 1; i <= 3; i++ {
		line := fmt.Sprintf("hub %d.toml", i)
		sh.write(line[4:], "[hub]\nname = 'hub-%d'\ndata = '~/%[1]d'\nlisten = '%s'\ncluster = '%s'\nbucket.path = '~/bucket'\n", i, sh.addr(), sh.addr())
		if i > 1 {
			line += " --join " + sh.run("hub token --socket 1")
		}
		nodes = append(nodes, sh.start(line))
		nodes[i-1].await("ready\n")
	}
	sh.prints("status --socket 1", "hub nodes: hub-1 up, hub-2 up, hub-3 up")

	must(t, nodes[2].cmd.Process.Signal(syscall.SIGSTOP))
	defer nodes[2].stop(syscall.SIGKILL)
	sh.prints("status --socket 1", "PROBLEM: hub node hub-3 is down (last seen")
	sh.prints("hub nodes --socket 1", "hub-3  down")
	nodes[0].await("hub node is down")

	nodes[1].stop(syscall.SIGKILL)
	nodes[0].stop(syscall.SIGKILL)
	sh.start("hub 1.toml").await("the hub has no leader")
	sh.prints("status --socket 1", "PROBLEM: no leader for system: changes need a majority of the hub's nodes, and 1 of 3 are reachable")
	sh.prints("hub nodes --socket 1", "down")
}
