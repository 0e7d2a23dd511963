package csi

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"syscall"
	"testing"

	spec "github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/protocols/fuse/mounts"
)

func wantErrno(t *testing.T, err error, want syscall.Errno) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Errorf("got %v, want %v", err, want)
	}
}

func TestStaticVolumes(t *testing.T) {
	c, ctx := open(t), t.Context()
	root, dir := c.a.run(t, static("portal="+namespace)), unique("dataset")
	root.write(t, dir+"/train/0", []byte("sample"))
	root.write(t, dir+"/test/1", []byte("sample"))
	check(t, os.Symlink("/", root.path(dir+"/link")))
	check(t, c.Hub.Admin.SetPortal(ctx, system.Portal{Name: dir, Namespace: namespace, Path: "/" + dir, ReadOnly: true}))

	wantNames(t, c.b.pod(t, static("portal="+dir), withGroup("2000")).start(t).dir, "link test train")
	train := c.b.pod(t, static("portal="+dir, "path=/train/"), capability(readWriteOnce, "no_open")).start(t)
	wantNames(t, train.dir, "0")
	check(t, train.publish(ctx))
	wantMounts(t, train.dir, 1)

	for _, bad := range []struct {
		volume *spec.Volume
		code   codes.Code
		text   string
	}{
		{static(), codes.InvalidArgument, `"portal" is required`},
		{static("portal=missing"), codes.NotFound, "missing"},
		{static("portal="+dir, "paht=train"), codes.InvalidArgument, `"paht"`},
		{static("portal="+dir, "path=train/../.."), codes.InvalidArgument, `"path"`},
		{static("portal="+dir, "path=link/tmp"), codes.InvalidArgument, `"path"`},
		{static("portal="+dir, "path=train/0"), codes.InvalidArgument, `"path"`},
		{static("portal="+dir, "path=valid"), codes.NotFound, `"path"`},
	} {
		p := c.b.pod(t, bad.volume, capability(readWriteMany))
		wantCode(t, p.stage(ctx), bad.code, bad.text)
		wantCode(t, p.publish(ctx), bad.code, bad.text)
		wantMounts(t, p.staging, 0)
		wantMounts(t, p.dir, 0)
	}
}

func TestPathOfAnotherVolume(t *testing.T) {
	c, ctx := open(t), t.Context()
	first := c.a.run(t, c.create(t, claim(mib)))
	first.write(t, "first", nil)
	second := *first
	second.volume = c.create(t, claim(mib))
	wantCode(t, second.stage(ctx), codes.AlreadyExists, first.volume.VolumeContext["portal"])
	wantCode(t, second.publish(ctx), codes.AlreadyExists, first.volume.VolumeContext["portal"])
	_, err := second.stats(ctx)
	wantCode(t, err, codes.NotFound, "not mounted")
	wantNames(t, first.dir, "first")

	// A pod never gets the empty directory under a staging mount that is gone.
	check(t, unix.Unmount(first.staging, unix.MNT_DETACH))
	if mounts.IsGuarded(first.staging) {
		t.Error("the kubelet could not remove the staging directory")
	}
	late := c.a.pod(t, first.volume, first.capability)
	check(t, late.publish(ctx))
	wantNames(t, late.dir, "first")
}

func TestReadOnly(t *testing.T) {
	c := open(t)
	v := c.create(t, claim(mib))
	writer := c.a.run(t, v)
	onlyReads := func(p *pod) {
		t.Helper()
		content := random(8)
		writer.write(t, "file", content)
		check(t, p.has("file", content))
		wantErrno(t, os.WriteFile(p.path("file"), nil, 0o644), unix.EROFS)
		wantErrno(t, os.Remove(p.path("file")), unix.EROFS)
	}
	reader := c.a.pod(t, v, capability(readWriteMany))
	reader.readOnly = true
	onlyReads(reader.start(t))
	reader.readOnly = false
	wantCode(t, reader.publish(t.Context()), codes.AlreadyExists, "options ro")

	for _, readOnly := range []*spec.VolumeCapability{capability(readOnlyMany), capability(readWriteMany, "ro")} {
		p := c.b.pod(t, v, readOnly).start(t).start(t)
		// A container runtime does this for a pod that does not itself say readOnly.
		check(t, unix.Mount("", p.dir, "", unix.MS_BIND|unix.MS_REMOUNT, ""))
		onlyReads(p)
		wantCode(t, c.b.pod(t, v, capability(readWriteMany)).stage(t.Context()), codes.AlreadyExists, "read-only")
		p.stop(t)
	}
}

// touchAs creates a file in a pod's volume as user 1000 with one supplementary group.
func (p *pod) touchAs(t *testing.T, group uint32, name string) error {
	t.Helper()
	dir, err := os.Open(p.dir) // as in a container, the user need not be able to reach the kubelet's directory
	check(t, err)
	defer dir.Close()
	cmd := exec.Command("touch", "/proc/self/fd/3/"+name)
	cmd.ExtraFiles = []*os.File{dir}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 1000, Gid: 1000, Groups: []uint32{group}}}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

func wantGroup(t *testing.T, file string, want uint32) {
	t.Helper()
	if got := stat(t, file).Sys().(*syscall.Stat_t).Gid; got != want {
		t.Errorf("%s has the group %d, want %d", file, got, want)
	}
}

func TestFSGroup(t *testing.T) {
	c := open(t)
	v := c.create(t, claim(mib))
	first := c.a.run(t, v)
	check(t, first.touchAs(t, 3000, "anybody"))
	first.write(t, "old/file", nil)
	check(t, os.Chmod(first.dir, 0o700))

	p := c.a.pod(t, v, withGroup("2000")).start(t)
	check(t, p.touchAs(t, 2000, "new"))
	if p.touchAs(t, 3000, "stranger") == nil {
		t.Error("a user outside the group can write")
	}
	wantGroup(t, p.path("new"), 2000)
	wantGroup(t, p.path("old"), 0)
	wantGroup(t, p.path("old/file"), 0)
	if mode := stat(t, p.dir).Mode(); mode != fs.ModeDir|fs.ModeSetgid|0o770 {
		t.Errorf("the volume has the mode %v", mode)
	}

	// Existing data goes to the first group that asks, and stays with it.
	existing := static("portal="+v.VolumeContext["portal"], "path=old")
	check(t, c.b.pod(t, existing, withGroup("4000")).start(t).touchAs(t, 4000, "new"))
	wantGroup(t, c.b.pod(t, existing, withGroup("5000")).start(t).dir, 4000)
}

func wantSize(t *testing.T, p *pod, want int64) {
	t.Helper()
	var st unix.Statfs_t
	check(t, unix.Statfs(p.dir, &st))
	if got := int64(st.Blocks) * int64(st.Bsize); got != want {
		t.Errorf("df shows %d bytes, want %d", got, want)
	}
}

func TestSizeAndExpansion(t *testing.T) {
	c, ctx := open(t), t.Context()
	v := c.create(t, claim(2*mib))
	p := c.a.run(t, v)
	wantSize(t, p, 2*mib)
	p.write(t, "first", random(mib))
	stats, err := p.stats(ctx)
	check(t, err)
	if bytes, inodes := stats.Usage[0], stats.Usage[1]; bytes.Total != 2*mib || bytes.Used != mib || bytes.Available != mib || inodes.Used != 2 {
		t.Errorf("the statistics are %v", stats)
	}
	wantErrno(t, writeAndSync(p.path("second"), random(2*mib)), unix.EDQUOT)

	expand := func(least, most int64) (int64, error) {
		r, err := c.controller.ControllerExpandVolume(ctx, &spec.ControllerExpandVolumeRequest{
			VolumeId: v.VolumeId, CapacityRange: &spec.CapacityRange{RequiredBytes: least, LimitBytes: most},
		})
		return r.GetCapacityBytes(), err
	}
	for _, size := range []int64{4 * mib, 4 * mib, 3 * mib} { // the last is a late repeat of an earlier request
		if got, err := expand(size, 0); got != 4*mib || err != nil {
			t.Errorf("expansion to %d: %d, %v", size, got, err)
		}
	}
	_, err = expand(mib, mib)
	wantCode(t, err, codes.OutOfRange, "cannot shrink")
	wantSize(t, p, 4*mib)
	p.write(t, "second", random(2*mib))

	p.stop(t)
	wantSize(t, p.start(t), 4*mib)
	wantErrno(t, writeAndSync(p.path("third"), random(2*mib)), unix.EDQUOT)
}

func TestReadWriteOnce(t *testing.T) {
	c, ctx := open(t), t.Context()
	m := c.ownMachine(t, harness.Spec{})
	v := c.create(t, claim(mib))
	first := m.pod(t, v, capability(readWriteOnce)).start(t)
	check(t, m.pod(t, v, capability(readWriteOnce)).start(t).unpublish()) // a node may have several pods
	second := c.b.pod(t, v, capability(readWriteOnce))
	wantCode(t, second.stage(ctx), codes.FailedPrecondition, "another node")
	wantMounts(t, second.staging, 0)

	m.plugin.Kill()
	wantCode(t, second.stage(ctx), codes.FailedPrecondition, "another node")
	m.NodeClient = spec.NewNodeClient(restart(t, m.plugin))
	first.stop(t)
	harness.Eventually(t, "the second node gets the volume", func() error { return second.stage(ctx) })
	wantCode(t, first.stage(ctx), codes.FailedPrecondition, "another node")
	second.stop(t)
	harness.Eventually(t, "the first node gets it back", func() error { return first.stage(ctx) })

	// A node that is gone does not keep the volume.
	check(t, m.spoke.Stop())
	harness.Eventually(t, "the second node takes over", func() error { return second.stage(ctx) })
}

func TestOverwriteOfEqualSize(t *testing.T) {
	c := open(t)
	v := c.create(t, claim(mib))
	writer, reader := c.a.run(t, v), c.b.run(t, v)
	writer.write(t, "file", []byte("000"))
	for i := range 200 {
		if i%50 == 0 {
			writer, reader = reader, writer
		}
		content := fmt.Appendf(nil, "%03d", i)
		f, err := os.OpenFile(writer.path("file"), os.O_WRONLY, 0)
		check(t, err)
		_, err = f.Write(content)
		check(t, errors.Join(err, f.Close()))
		check(t, reader.has("file", content))
	}
}
