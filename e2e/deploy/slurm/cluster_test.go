package slurm

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/protocols/fuse"
	"github.com/spokefs/spokefs/protocols/fuse/mounts"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(testenv.LongPackage(m))) }

// The users, each with a group of the same number. Alice is also in the team, which comes after more groups than a
// request to a spoke can carry.
const (
	alice = 4001
	bob   = 4002
	team  = 4200
)

func accounts() (passwd, group string) {
	passwd = fmt.Sprintf("root:x:0:0::/:/bin/sh\nalice:x:%d:%[1]d::/:/bin/sh\nbob:x:%d:%[2]d::/:/bin/sh\n", alice, bob)
	group = fmt.Sprintf("root:x:0:\nalice:x:%d:\nbob:x:%d:\n", alice, bob)
	for gid := team - 100; gid <= team; gid++ {
		group += fmt.Sprintf("group%d:x:%[1]d:alice\n", gid)
	}
	return passwd, group
}

// cluster is a compute node with its own network, host name, /usr, /etc and /run, and a spoke beside it.
type cluster struct {
	*testing.T
	host  *harness.Host
	world *harness.World
	spoke *harness.Node
	dir   string // that all users can reach
	mount string
	work  string // the jobs' working directory
}

func (c *cluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func openCluster(t *testing.T) *cluster {
	if testing.Short() {
		t.Skip("starts processes")
	}
	harness.Root(t)
	if err := fuse.Available(); err != nil {
		harness.Lacking(t, err)
	}
	var problem bytes.Buffer
	tools := exec.Command("./tools.sh")
	tools.Stderr = &problem
	slurm, err := tools.Output()
	if err != nil {
		harness.Lacking(t, fmt.Errorf("tools.sh: %w: %s", err, &problem))
	}
	c := &cluster{T: t}
	c.dir, err = os.MkdirTemp("", "spokefs-slurm-")
	c.must(err)
	t.Cleanup(func() { c.must(os.RemoveAll(c.dir)) })
	c.mount, c.work = filepath.Join(c.dir, "mount"), filepath.Join(c.dir, "work")
	c.must(errors.Join(os.Chmod(c.dir, 0o755), os.Mkdir(c.work, 0o777), os.Chmod(c.work, 0o777)))

	c.world = harness.Open(t, harness.Spec{})
	c.spoke, err = c.world.Join(t.Context(), "site", harness.Spec{Wan: "4ms", Config: "cache = '64MiB'\nprefetch = false"})
	c.must(err)
	c.must(c.spoke.Mount(t.Context(), c.mount))
	c.install()
	c.isolate(strings.TrimSpace(string(slurm)))
	c.startDaemons()
	return c
}

// install writes what is laid over /usr and /etc.
func (c *cluster) install() {
	read := func(name string) string {
		text, err := os.ReadFile(name)
		c.must(err)
		return string(text)
	}
	bin, err := harness.Binary()
	c.must(err)
	passwd, group := accounts()
	for name, text := range map[string]string{
		"etc/passwd":                passwd,
		"etc/group":                 group,
		"etc/hosts":                 "127.0.0.1 localhost node1\n",
		"etc/slurm/slurm.conf":      read("testdata/slurm.conf"),
		"etc/slurm/spokefs-prolog":  read("../../../deploy/slurm/spokefs-prolog"),
		"etc/slurm/spokefs-epilog":  read("../../../deploy/slurm/spokefs-epilog"),
		"etc/default/spokefs-slurm": fmt.Sprintf("SPOKEFS_SOCKET='%s'\nSPOKEFS_SLURM_WAIT=10m\n. '%s/settings'\n", c.spoke.Socket(), c.dir),
		"settings":                  "",                                                   // for a test to change
		"usr/local/bin/logger":      fmt.Sprintf("#!/bin/sh\ncat >>'%s/syslog'\n", c.dir), // not to the machine's own log
	} {
		name = filepath.Join(c.dir, name)
		c.must(errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o755)))
	}
	c.must(errors.Join(os.Symlink(bin, c.dir+"/usr/local/bin/spokefs"), os.Mkdir(c.dir+"/usr/sbin", 0o755)))
	for _, daemon := range []string{"slurmctld", "slurmd", "slurmstepd"} { // Debian's install scripts make these links
		c.must(os.Symlink(daemon+"-wlm", c.dir+"/usr/sbin/"+daemon))
	}
}

// isolate gives the host its mounts and its name.
func (c *cluster) isolate(slurm string) {
	var err error
	if c.host, err = harness.NewHost("127.0.0.1"); err != nil {
		harness.Lacking(c, err)
	}
	c.Cleanup(c.host.Close)
	c.must(c.host.IP("addr add 10.83.0.1/32 dev lo")) // Slurm resolves no IPv4 address on a host that has only 127.0.0.1
	if err := c.host.Do(func() error { return unix.Unshare(unix.CLONE_NEWNS | unix.CLONE_NEWUTS) }); err != nil {
		harness.Lacking(c, fmt.Errorf("mount namespace: %w", err))
	}
	c.must(c.host.Do(func() error { return unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, "") }))
	// A copy of a mount keeps it alive, so those of other tests go at once, and ours before its spoke stops.
	c.Cleanup(func() { c.host.Do(func() error { return unix.Unmount(c.mount, unix.MNT_DETACH) }) })
	c.must(c.host.Do(func() error {
		table, err := os.ReadFile("/proc/thread-self/mountinfo")
		for _, e := range slices.Backward(mounts.Parse(string(table))) {
			if e.Dir != c.mount && (strings.HasPrefix(e.Type, "fuse.") || strings.HasPrefix(e.Dir, os.TempDir()+"/")) {
				unix.Unmount(e.Dir, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW) // its test may have removed it by now
			}
		}
		return errors.Join(err, unix.Sethostname([]byte("node1")),
			unix.Mount("overlay", "/usr", "overlay", unix.MS_RDONLY, fmt.Sprintf("lowerdir=%s/usr:%s/usr:/usr", c.dir, slurm)),
			unix.Mount("overlay", "/etc", "overlay", unix.MS_RDONLY, fmt.Sprintf("lowerdir=%s/etc:/etc", c.dir)),
			unix.Mount("tmpfs", "/run", "tmpfs", 0, "mode=755"))
	}))
}

var environment = []string{"PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"}

func (c *cluster) startDaemons() {
	log, err := os.Create(filepath.Join(c.dir, "log"))
	c.must(err)
	defer log.Close()
	daemons := exec.Command("/bin/sh", "testdata/daemons.sh")
	daemons.Env, daemons.Stdout, daemons.Stderr = environment, log, log
	daemons.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNS}
	c.must(c.host.Do(daemons.Start))
	c.Cleanup(func() {
		daemons.Process.Kill()
		daemons.Wait()
		if c.Failed() {
			c.Logf("Slurm logged:\n%s\nThe hooks logged:\n%s", c.contentOf(log.Name()), c.contentOf(c.dir+"/syslog"))
		}
	})
	c.awaitIdle()
}

func (c *cluster) contentOf(name string) string {
	text, _ := os.ReadFile(name)
	return string(text)
}

// run runs a program of /usr/bin on the node, in the jobs' directory.
func (c *cluster) run(uid uint32, program string, args ...string) (string, error) {
	var out, problem bytes.Buffer
	cmd := exec.CommandContext(c.Context(), "/usr/bin/"+program, args...)
	cmd.Env, cmd.Dir, cmd.Stdout, cmd.Stderr = environment, c.work, &out, &problem
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uid, Gid: uid}}
	if err := c.host.Do(cmd.Run); err != nil {
		return "", fmt.Errorf("%s %q: %w: %s", program, args, err, &problem)
	}
	return strings.TrimSpace(out.String()), nil
}

// awaitIdle waits until the node runs no job and no epilog. A drained node is never idle.
func (c *cluster) awaitIdle() {
	c.Helper()
	harness.Eventually(c, "the node is idle", func() error {
		state, err := c.run(0, "sinfo", "--noheader", "--format=%T")
		if err == nil && state != "idle" {
			err = fmt.Errorf("it is %q", state)
		}
		return err
	})
}

// job is a batch job that runs until it is told to end.
type job struct {
	*cluster
	id string
}

// submit submits a job. When it is told to end, it first runs a script.
func (c *cluster) submit(uid uint32, comment, script string) job {
	c.Helper()
	id, err := c.run(uid, "sbatch", "--parsable", "--comment", comment, "--wrap",
		"touch started-$SLURM_JOB_ID; until [ -e end-$SLURM_JOB_ID ]; do sleep 0.05; done; "+script)
	c.must(err)
	return job{c, id}
}

func (j job) awaitStart() job {
	j.Helper()
	harness.Eventually(j, "job "+j.id+" starts", func() error {
		_, err := os.Stat(filepath.Join(j.work, "started-"+j.id))
		return err
	})
	return j
}

// end lets the job end, and waits for its epilog.
func (j job) end() job {
	j.Helper()
	j.must(os.WriteFile(filepath.Join(j.work, "end-"+j.id), nil, 0o644))
	return j.awaitEnd("COMPLETED")
}

func (j job) awaitEnd(want string) job {
	j.Helper()
	harness.Eventually(j, "job "+j.id+" ends", func() error {
		state, err := j.run(0, "squeue", "--noheader", "--states=all", "--jobs", j.id, "--format=%T")
		if err == nil && state != want {
			err = fmt.Errorf("it is %s, and printed %q", state, j.contentOf(filepath.Join(j.work, "slurm-"+j.id+".out")))
		}
		return err
	})
	return j
}

func (j job) reportFile() string { return filepath.Join(j.work, "spokefs-"+j.id+"-node1.txt") }

// wantReport checks that the job's report has all the texts, and returns it.
func (j job) wantReport(texts ...string) string {
	j.Helper()
	report := j.contentOf(j.reportFile())
	for _, text := range texts {
		if !strings.Contains(report, text) {
			j.Errorf("the report of job %s lacks %q:\n%s", j.id, text, report)
		}
	}
	return report
}
