package nfslock

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(testenv.LongPackage(m))) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// sites are two machines that mount a spoke over NFS, and a FUSE mount at another site.
type sites struct {
	world  *harness.World
	spoke  *harness.Node
	a, b   *harness.Machine
	fuse   string
	probes map[string]*os.File // through fuse, by name
}

func nfsConfig(grace string) string {
	return fmt.Sprintf("[spoke.nfs]\nlisten = \":2049\"\nportmap = \":111\"\nlock_grace = %q\n", grace)
}

func openSites(t *testing.T, config string) *sites {
	lan := harness.OpenNet(t)
	w := harness.Open(t, harness.Spec{Net: lan, Lease: time.Minute}) // a restart must take less than the lease
	s := &sites{world: w, a: lan.Machine(t), b: lan.Machine(t), fuse: filepath.Join(w.Dir, "mnt"), probes: map[string]*os.File{}}
	var boots errgroup.Group
	boots.Go(s.a.Boot)
	boots.Go(s.b.Boot)
	defer boots.Wait()
	s.admin(t, "portal create main --namespace main --no-root-squash --clients 10.81.0.0/24")
	var err error
	s.spoke, err = w.Join(t.Context(), "east", harness.Spec{Net: lan, Config: config})
	must(t, err)
	west, err := w.Join(t.Context(), "west", harness.Spec{Net: lan})
	must(t, err)
	must(t, west.Mount(t.Context(), s.fuse))
	must(t, boots.Wait())
	return s
}

// admin runs a command at the hub.
func (s *sites) admin(t *testing.T, command string) {
	t.Helper()
	if out, err := s.world.Spokefs(append(strings.Fields(command), "--socket", s.world.Hub.Socket())...); err != nil {
		t.Fatalf("%s: %v: %s", command, err, out)
	}
}

// mount starts a machine's RPC services as its init system would, and mounts without options for ports or locks.
func (s *sites) mount(m *harness.Machine) {
	m.Run("mkdir -p /var/lib/nfs/sm /var/lib/nfs/sm.bak /run/rpcbind /tmp/m && rpcbind && sm-notify -d -m 1 && rpc.statd --no-notify")
	m.Run("mount.nfs " + s.spoke.Host().Addr + ":/main /tmp/m -o vers=3,proto=tcp,timeo=20 && cd /tmp/m")
}

// lockedAtFUSE reports whether the other site is refused flock on a file.
func (s *sites) lockedAtFUSE(t *testing.T, name string) bool {
	f := s.probes[name]
	if f == nil { // it stays open, since an open may have to wait for a spoke that is down
		var err error
		f, err = os.Open(filepath.Join(s.fuse, name))
		must(t, err)
		t.Cleanup(func() { f.Close() })
		s.probes[name] = f
	}
	err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return true
	}
	must(t, errors.Join(err, syscall.Flock(int(f.Fd()), syscall.LOCK_UN)))
	return false
}

func (s *sites) awaitFree(t *testing.T, name string) {
	t.Helper()
	harness.Eventually(t, name+" is unlocked", func() error {
		if s.lockedAtFUSE(t, name) {
			return errors.New("it is locked")
		}
		return nil
	})
}

func TestKernelLocks(t *testing.T) {
	s := openSites(t, nfsConfig("10m"))
	s.mount(s.a)
	s.mount(s.b)
	s.flock(t)
	s.ranges(t)
	s.reboot(t)
	s.count(t)
	s.graceEnds(t)
}

func (s *sites) flock(t *testing.T) {
	s.a.Run("exec 7<>whole && flock -n 7")
	s.b.Run("exec 7<>whole; flock -n -E 42 7; test $? = 42")
	s.b.Run("flock -w 0.2 -E 42 7; test $? = 42") // a wait that is cancelled
	if !s.lockedAtFUSE(t, "whole") {
		t.Fatal("the other site got a lock that an NFS client has")
	}
	s.a.Run("flock -u 7")
	s.awaitFree(t, "whole")
	s.a.Run("flock -s 7")
	s.b.Run("flock -s -n 7 && exec 7>&-")
	s.a.Run("exec 7>&-")
}

const rangesScript = `/usr/bin/python3 -S - <<'END'
import fcntl, struct
f = open("ranges", "r+")
def holder(start, n):
    kind, _, start, n, _ = struct.unpack("hhqqi4x", fcntl.fcntl(f, fcntl.F_GETLK, struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, start, n, 0)))
    return "free" if kind == fcntl.F_UNLCK else (start, n)
def take(start, n):
    try: fcntl.lockf(f, fcntl.LOCK_EX | fcntl.LOCK_NB, n, start)
    except BlockingIOError: return "refused"
    return "granted"
print(holder(0, 0), holder(20, 5), take(19, 2), take(0, 10), take(20, 0))
END`

func (s *sites) ranges(t *testing.T) {
	f, err := os.Create(filepath.Join(s.fuse, "ranges"))
	must(t, err)
	defer f.Close()
	must(t, syscall.FcntlFlock(f.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_WRLCK, Start: 10, Len: 10}))
	if got, want := s.a.Run(rangesScript), "(10, 10) free refused granted granted"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// reboot cuts the power of a client that has a lock. Only the status monitor's directory survives, as on a disk.
func (s *sites) reboot(t *testing.T) {
	s.b.Run("exec 7<>orphan && flock 7")
	disk := s.b.Run("tar -C /var/lib/nfs -cz . | base64 -w0")
	s.b.PowerOff()
	if !s.lockedAtFUSE(t, "orphan") {
		t.Fatal("the lock ended before its holder had restarted")
	}
	must(t, s.b.Boot())
	s.b.Run("echo " + disk + " | base64 -d | tar -C /var/lib/nfs -xz")
	s.mount(s.b)
	s.awaitFree(t, "orphan")
}

// counter adds 1 to a file under its lock, until the file $2 exists. Each step leaves a line in $1.
const counter = `count() {
	until [ -e "$2" ]; do
		( flock 8 && read -r n <counter && echo $((n + 1)) >counter && echo >>"$1" ) 8<>counter || return
	done
}`

func (s *sites) count(t *testing.T) {
	must(t, os.WriteFile(filepath.Join(s.fuse, "counter"), []byte("0\n"), 0o666))
	local := exec.Command("bash", "-c", counter+"\ncd \"$0\" && count steps-fuse stop", s.fuse)
	local.Stderr = os.Stderr
	must(t, local.Start())
	t.Cleanup(func() { local.Process.Kill(); local.Wait() })
	s.a.Run(counter + "\ncount steps-a /tmp/stop & counting=$!")
	s.b.Run(counter + "\ncount steps-b /tmp/stop & counting=$!")
	s.a.Run("exec 7<>kept && flock 7")
	s.b.Run("exec 7<>dropped && flock 7")
	if !s.lockedAtFUSE(t, "kept") || !s.lockedAtFUSE(t, "dropped") {
		t.Fatal("the other site got a lock that an NFS client has")
	}
	s.awaitSteps(t)

	// The second restart falls into the grace period of the first.
	for _, stop := range []func(){s.spoke.Kill, func() { must(t, s.spoke.Stop()) }} {
		stop()
		if !s.lockedAtFUSE(t, "kept") {
			t.Fatal("a lock ended with the spoke's process")
		}
		must(t, s.spoke.Start(t.Context()))
		if !s.lockedAtFUSE(t, "kept") {
			t.Fatal("a lock ended when the spoke started again")
		}
	}
	s.b.Run("flock -u 7")
	s.awaitFree(t, "dropped")
	s.awaitSteps(t)

	must(t, os.WriteFile(filepath.Join(s.fuse, "stop"), nil, 0o666))
	s.a.Run("touch /tmp/stop && wait $counting")
	s.b.Run("touch /tmp/stop && wait $counting")
	must(t, local.Wait())
	steps := s.steps()
	total, err := os.ReadFile(filepath.Join(s.fuse, "counter"))
	must(t, err)
	if got, want := strings.TrimSpace(string(total)), fmt.Sprint(steps[0]+steps[1]+steps[2]); got != want {
		t.Errorf("the counter is %s after %v steps", got, steps)
	}
	t.Logf("steps of the two NFS clients and the FUSE mount: %v", steps)
}

// graceEnds restarts the spoke while two clients have locks, one of which has died.
func (s *sites) graceEnds(t *testing.T) {
	s.a.Run("flock -s 7") // its reclaim may come after the short grace period, which only a shared lock survives
	s.b.Run("flock 7")
	s.b.PowerOff()
	must(t, s.spoke.Stop())
	s.spoke.SetConfig(nfsConfig("1s"))
	must(t, s.spoke.Start(t.Context()))
	s.awaitFree(t, "dropped")
	harness.Eventually(t, "the live client reclaims its lock", func() error {
		l := syscall.Flock_t{Type: syscall.F_WRLCK} // only ask: taking the lock could get in the way of the reclaim
		must(t, syscall.FcntlFlock(s.probes["kept"].Fd(), syscall.F_GETLK, &l))
		if l.Type == syscall.F_UNLCK {
			return errors.New("it is free")
		}
		return nil
	})
}

func (s *sites) steps() (all [3]int64) {
	for i, name := range []string{"steps-a", "steps-b", "steps-fuse"} {
		if info, err := os.Stat(filepath.Join(s.fuse, name)); err == nil {
			all[i] = info.Size()
		}
	}
	return all
}

// awaitSteps waits until everybody has counted several times more. Without callbacks each step of an NFS client would
// take 30 s, and this would fail.
func (s *sites) awaitSteps(t *testing.T) {
	t.Helper()
	before := s.steps()
	harness.Eventually(t, "all three count", func() error {
		for i, n := range s.steps() {
			if n < before[i]+8 {
				return fmt.Errorf("steps %v, and before %v", s.steps(), before)
			}
		}
		return nil
	})
}
