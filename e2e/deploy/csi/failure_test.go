package csi

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	spec "github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"

	"github.com/spokefs/spokefs/e2e/harness"
)

func TestPluginReplacedUnderIO(t *testing.T) {
	c := open(t)
	p := c.a.run(t, c.create(t, claim(8*mib)))
	data := random(mib)
	p.write(t, "data", data)
	log, err := os.Create(p.path("log"))
	check(t, err)
	defer log.Close()

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var turns atomic.Int64
	failed := make(chan error, 1)
	go func() {
		var err error
		for ; err == nil && ctx.Err() == nil; turns.Add(1) {
			_, err = log.WriteString(".")
			err = errors.Join(err, log.Sync(), p.has("data", data))
		}
		failed <- err
	}()
	progress := func() {
		t.Helper()
		from := turns.Load()
		harness.Eventually(t, "the pod goes on", func() error {
			if len(failed) == 0 && turns.Load() < from+3 {
				return errors.New("it is stuck")
			}
			return nil
		})
	}
	for _, end := range []func(){func() { check(t, p.plugin.Stop()) }, p.plugin.Kill} {
		progress()
		end()
		progress()
		p.NodeClient = spec.NewNodeClient(restart(t, p.plugin))
		p.start(t) // as a kubelet does that has restarted too
		wantMounts(t, p.staging, 1)
		wantMounts(t, p.dir, 1)
	}
	progress()
	stop()
	check(t, <-failed)
	check(t, p.has("log", bytes.Repeat([]byte("."), int(turns.Load()))))
}

// subPath binds a directory of a pod's volume elsewhere, as the kubelet does.
func (p *pod) subPath(t *testing.T, name string) string {
	t.Helper()
	dir := filepath.Join(filepath.Dir(p.dir), unique("subpath"))
	check(t, os.Mkdir(dir, 0o755))
	check(t, unix.Mount(p.path(name), dir, "", unix.MS_BIND, ""))
	t.Cleanup(func() { check(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	return dir
}

func TestSubPathAfterSpokeCrash(t *testing.T) {
	c := open(t)
	m := c.ownMachine(t, harness.Spec{})
	v := c.create(t, claim(mib))
	p := m.run(t, v)
	p.write(t, "a/in-a", nil)
	p.write(t, "b/in-b", nil)
	byAttribute := m.run(t, static("portal="+v.VolumeContext["portal"], "path=a"))
	views := []string{p.subPath(t, "a"), byAttribute.dir}

	m.spoke.Kill()
	check(t, m.spoke.Start(t.Context()))
	next := m.pod(t, v, p.capability)
	check(t, next.publish(t.Context())) // the kubelet believes that the volume is staged
	wantNames(t, next.dir, "a b")
	wantMounts(t, p.staging, 1)
	for _, dir := range views {
		_, err := names(dir)
		wantErrno(t, err, unix.ENOTCONN)
	}

	check(t, p.publish(t.Context()))
	wantMounts(t, p.dir, 1)
	wantNames(t, p.subPath(t, "a"), "in-a")
	check(t, byAttribute.stage(t.Context()))
	check(t, byAttribute.publish(t.Context()))
	wantNames(t, byAttribute.dir, "in-a")
}

// The kubelet publishes the volumes of running pods again and again.
func TestRepublish(t *testing.T) {
	c, ctx := open(t), t.Context()
	m := c.ownMachine(t, harness.Spec{})
	v := c.create(t, claim(mib))
	first := m.pod(t, v, withGroup("3000")).start(t)
	second := m.pod(t, v, withGroup("4000"))
	second.readOnly = true
	second.start(t)
	first.write(t, "file", []byte("kept"))
	check(t, os.Chown(first.dir, -1, 5000))
	check(t, first.publish(ctx))
	wantGroup(t, first.dir, 5000)

	m.spoke.Kill()
	wantCode(t, first.publish(ctx), codes.Unavailable, "spoke")
	wantErrno(t, os.WriteFile(first.path("lost"), nil, 0o644), unix.ENOTCONN) // and not the node's own disk

	check(t, m.spoke.Start(ctx))
	for _, p := range []*pod{first, second, first} {
		check(t, p.publish(ctx))
		wantMounts(t, p.dir, 1)
		check(t, p.has("file", []byte("kept")))
	}
	first.write(t, "new", nil)
	wantErrno(t, os.WriteFile(second.path("other"), nil, 0o644), unix.EROFS)
}

// After a restore from an older backup, Kubernetes has volumes of which the hub knows nothing.
func TestVolumeThatTheHubHasLost(t *testing.T) {
	c := open(t)
	v := &spec.Volume{VolumeId: namespace + "/csi-lost-0123456789abcdef"}
	for _, mode := range []spec.VolumeCapability_AccessMode_Mode{readWriteMany, readWriteOnce} {
		wantCode(t, c.a.pod(t, v, capability(mode)).stage(t.Context()), codes.NotFound, "delete the claim and create it again")
	}
	check(t, c.delete(v.VolumeId))
}

// freeze stops a spoke, and waits until all its threads have stopped.
func freeze(t *testing.T, spoke *harness.Node) {
	t.Helper()
	check(t, spoke.Signal(syscall.SIGSTOP))
	harness.Eventually(t, "the spoke stops", func() error {
		threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", spoke.PID()))
		for _, file := range threads {
			if text, err := os.ReadFile(file); err == nil && !strings.Contains(string(text), "(stopped)") {
				return errors.New(file + " runs")
			}
		}
		return err
	})
}

// briefly gives up on a call that cannot succeed.
func briefly(t *testing.T, call func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if call(ctx) == nil {
		t.Error("a call that needs the spoke succeeded without it")
	}
}

// A writable volume stays mounted while its spoke does not answer, since that may have writes to it. A read-only one goes.
func TestUnpublishWithoutSpoke(t *testing.T) {
	c := open(t)
	m := c.ownMachine(t, harness.Spec{})
	v := c.create(t, claim(mib))
	remove := func(p *pod) {
		t.Helper()
		p.stop(t)
		wantMounts(t, p.staging, 0)
		_, err := os.Lstat(p.dir)
		wantErrno(t, err, unix.ENOENT)
	}

	bystander := m.run(t, v)
	bystander.write(t, "file", []byte("kept"))
	stopped := m.pod(t, c.create(t, claim(mib)), capability(readWriteMany, "ro")).start(t)
	defer m.spoke.Signal(syscall.SIGCONT)
	freeze(t, m.spoke)
	briefly(t, stopped.publish) // these leave system calls that wait for the mount
	briefly(t, func(ctx context.Context) error { _, err := stopped.stats(ctx); return err })
	remove(stopped)
	briefly(t, stopped.stage)
	check(t, m.spoke.Signal(syscall.SIGCONT))
	wantNames(t, bystander.dir, "file")

	killed := bystander
	wantMounts(t, killed.staging, 1)
	busy, err := os.Open(killed.path("file"))
	check(t, err)
	defer busy.Close()
	m.spoke.Kill()
	wantCode(t, killed.unpublish(), codes.Unavailable, "not at the hub")
	wantCode(t, killed.unstage(), codes.Unavailable, "not at the hub")
	wantCode(t, stopped.stage(t.Context()), codes.Unavailable, "spoke")

	check(t, m.spoke.Start(t.Context()))
	remove(killed)
	check(t, m.run(t, v).has("file", []byte("kept")))
}

func TestLastWritesSurvive(t *testing.T) {
	c := open(t)
	m := c.ownMachine(t, harness.Spec{Wan: "2ms,80mbit", Config: "[spoke.limits]\nupload_rate = '1mbit'"})
	v := c.create(t, claim(64*mib, "durable=spoke"))
	job := func(name string, size int) (p *pod, atHub func()) {
		p, content := m.run(t, v), random(size)
		p.write(t, name, content)
		return p, func() {
			var got bytes.Buffer
			check(t, c.Hub.Admin.Read(t.Context(), namespace, dirOf(v)+"/"+name, &got))
			if !bytes.Equal(got.Bytes(), content) {
				t.Errorf("the hub has %d bytes of %s, which differ from the %d that were written", got.Len(), name, size)
			}
		}
	}

	// The upload would take over a minute, so the spoke is killed at the end of its grace period.
	p, verify := job("interrupted", 12*mib)
	check(t, m.spoke.Signal(syscall.SIGTERM))
	awaitLog(t, &m.spoke.Process, "unpublished_files=")
	check(t, m.spoke.Reload("")) // for its next start
	m.spoke.Kill()
	check(t, m.spoke.Start(t.Context()))
	p.stop(t)
	verify()
}

// Once a pod's volume is unmounted, its machine may go: the files that it has closed are at the hub.
func TestClosedFilesSurviveTheirMachine(t *testing.T) {
	c := open(t)
	m := c.ownMachine(t, harness.Spec{Wan: "20ms,16mbit"})
	for name, volume := range map[string]func(*spec.Volume) *spec.Volume{
		"dynamic": func(v *spec.Volume) *spec.Volume { return v },
		"static":  func(v *spec.Volume) *spec.Volume { return static("portal=" + v.VolumeContext["portal"]) },
	} {
		v, content := c.create(t, claim(64*mib)), random(2*mib)
		p := m.run(t, volume(v))
		check(t, os.WriteFile(p.path("model"), content, 0o644))
		check(t, p.unpublish())
		status, err := m.spoke.Admin.Status(t.Context())
		check(t, err)
		for _, n := range status.Namespaces {
			if n.Dirty > 0 {
				t.Errorf("%s: the spoke has %d unpublished files", name, n.Dirty)
			}
		}
		p.stop(t)
		check(t, c.b.run(t, v).has("model", content))
	}
}

func TestDeleteAVolumeThatIsHeld(t *testing.T) {
	c := open(t)
	m := c.ownMachine(t, harness.Spec{Config: "[spoke.limits]\nupload_rate = '1mbit'"})
	v := c.create(t, claim(64*mib, "durable=spoke", "hold-max=4h", "sync-on-close=true"))
	portals, err := c.Hub.Admin.Portals(t.Context())
	check(t, err)
	for _, portal := range portals {
		if portal.Name == v.VolumeContext["portal"] && (portal.HoldMax != 4*time.Hour || !portal.SyncOnClose) {
			t.Errorf("the portal is %+v", portal)
		}
	}
	p := m.run(t, v)
	check(t, os.WriteFile(p.path("checkpoint"), random(12*mib), 0o644))
	m.spoke.Kill()
	harness.Eventually(t, "the volume is deleted", func() error { return c.delete(v.VolumeId) })
	m.spoke.SetConfig("") // so that it parks the file quickly
	check(t, m.spoke.Start(t.Context()))
	p.stop(t)
}

func awaitLog(t *testing.T, p *harness.Process, text string) {
	t.Helper()
	harness.Eventually(t, "the log has "+text, func() error {
		if !p.Logged(text) {
			return errors.New("it does not")
		}
		return nil
	})
}

// With a keeper, as the Helm chart has one, pods keep their mounts when the spoke is replaced.
func TestSpokeReplacedUnderPods(t *testing.T) {
	c, ctx := open(t), t.Context()
	keeper := c.NewKeeper(unique("keeper"))
	check(t, keeper.Start(ctx))
	t.Cleanup(keeper.Kill)
	m := c.ownMachine(t, harness.Spec{Config: keeper.Config()})
	v := c.create(t, claim(mib))
	p := m.pod(t, v, capability(readWriteOnce)).start(t)
	p.write(t, "a/in-a", []byte("content"))
	p.write(t, "b/in-b", nil)
	sub := p.subPath(t, "a")
	leaving := m.run(t, c.create(t, claim(mib)))

	// Another process has the file open. If this one had, its children would wait for the spoke when they close it.
	reader := exec.CommandContext(ctx, "sh", "-c", "exec 3<in-a; echo open; read go; cat <&3")
	reader.Dir = sub
	proceed, err := reader.StdinPipe()
	check(t, err)
	out, err := reader.StdoutPipe()
	check(t, err)
	check(t, reader.Start())
	defer reader.Wait()
	defer proceed.Close()
	_, err = io.ReadFull(out, make([]byte, len("open\n")))
	check(t, err)

	check(t, m.spoke.Stop())
	wantCode(t, leaving.unpublish(), codes.Unavailable, "not at the hub")
	check(t, m.spoke.Start(ctx))
	leaving.stop(t)
	proceed.Close()
	if got, err := io.ReadAll(out); string(got) != "content" {
		t.Errorf("a file that was open during the upgrade has %q: %v", got, err)
	}
	awaitLog(t, &m.plugin.Process, "claimed the single-node volumes again")
	wantCode(t, c.b.pod(t, v, p.capability).stage(ctx), codes.FailedPrecondition, "another node")

	m.spoke.Kill()
	check(t, m.spoke.Start(ctx))
	wantNames(t, sub, "in-a")
	check(t, p.has("a/in-a", []byte("content")))
	wantMounts(t, p.start(t).staging, 1)
	wantNames(t, sub, "in-a")
	wantNames(t, leaving.start(t).dir, "")
}
