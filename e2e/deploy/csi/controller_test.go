package csi

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	spec "github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

// traces lists what the hub has of a volume.
func (c *cluster) traces(t *testing.T, v *spec.Volume) (found []string) {
	t.Helper()
	return c.tracesOf(t, strings.TrimPrefix(dirOf(v), "/csi-volumes/"))
}

// tracesOf lists what the hub has of the volumes whose directories begin with a text.
func (c *cluster) tracesOf(t *testing.T, prefix string) (found []string) {
	t.Helper()
	ctx, hub, dir := t.Context(), c.Hub.Admin, "/csi-volumes/"+prefix
	add := func(kind string, present bool, err error) {
		if check(t, err); present {
			found = append(found, kind)
		}
	}
	portals, err := hub.Portals(ctx)
	add("portal", slices.ContainsFunc(portals, func(p system.Portal) bool { return strings.HasPrefix(p.Path, dir) }), err)
	quotas, err := hub.Quotas(ctx, namespace)
	add("quota", slices.ContainsFunc(quotas, func(q admin.Quota) bool { return strings.HasPrefix(q.Path, dir) }), err)
	files, err := hub.List(ctx, namespace, "/csi-volumes")
	if errors.Is(err, fabric.NotExist) {
		err = nil
	}
	add("directory", slices.ContainsFunc(files, func(f admin.File) bool { return strings.HasPrefix(f.Name, prefix) }), err)
	snapshots, err := hub.Snapshots(ctx, namespace)
	add("snapshot", slices.ContainsFunc(snapshots, func(s admin.Snapshot) bool { return strings.HasPrefix(s.Path, dir) }), err)
	return found
}

func wantTraces(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("the hub has %q of the volume, want %q", got, want)
	}
}

func TestClassParameters(t *testing.T) {
	c := open(t)
	v := c.create(t, claim(mib, "durable=spoke", "prefetch=eager", "warm=true"))
	portals, err := c.Hub.Admin.Portals(t.Context())
	check(t, err)
	p := portals[slices.IndexFunc(portals, func(p system.Portal) bool { return p.Name == v.VolumeContext["portal"] })]
	if p.Namespace != namespace || p.Path != dirOf(v) || !p.DurableAtSpoke || p.Prefetch != "eager" {
		t.Errorf("the portal is %+v", p)
	}

	c.a.run(t, v).write(t, "dir/file", random(mib/2))
	c.b.run(t, v)
	harness.Eventually(t, "the second node warms the volume", func() error {
		jobs, err := c.b.spoke.Admin.WarmJobs(t.Context())
		for _, j := range jobs {
			if j.Portal == p.Name && j.State == admin.WarmDone && j.DoneBytes == mib/2 {
				return nil
			}
		}
		return fmt.Errorf("the jobs are %+v: %v", jobs, err)
	})
}

func TestBadRequests(t *testing.T) {
	c := open(t)
	if err := c.Hub.Admin.CreateNamespace(t.Context(), "foreign"); !errors.Is(err, fabric.Exist) {
		check(t, err)
	}
	for _, bad := range []struct {
		parameter string
		code      codes.Code
		text      string
	}{
		{"namespace=", codes.InvalidArgument, `"namespace" is required`},
		{"namespace=../main", codes.InvalidArgument, `"namespace"`},
		{"namespace=foreign", codes.PermissionDenied, `"namespace"`},
		{"durable=disk", codes.InvalidArgument, `"durable"`},
		{"prefetch=fast", codes.InvalidArgument, `"prefetch"`},
		{"warm=yes", codes.InvalidArgument, `"warm"`},
		{"durabel=hub", codes.InvalidArgument, `"durabel"`},
	} {
		r := claim(mib, bad.parameter)
		_, err := c.controller.CreateVolume(t.Context(), r)
		wantCode(t, err, bad.code, bad.text)
		wantTraces(t, c.tracesOf(t, "csi-"+r.Name+"-"))
	}

	r := claim(mib)
	v := c.create(t, r)
	r.Parameters["durable"] = "spoke"
	_, err := c.controller.CreateVolume(t.Context(), r)
	wantCode(t, err, codes.AlreadyExists, "other parameters")
	delete(r.Parameters, "durable")
	_, err = c.controller.CreateVolume(t.Context(), fromVolume(r, c.create(t, claim(mib)).VolumeId))
	wantCode(t, err, codes.AlreadyExists, "another source")
	wantTraces(t, c.traces(t, v), "portal", "quota", "directory")
	wantCode(t, c.delete(strings.Replace(v.VolumeId, namespace, "foreign", 1)), codes.PermissionDenied, "foreign")
}

// together runs a call several times at once, and expects each to succeed.
func together(t *testing.T, call func() error) {
	t.Helper()
	var errs [8]error
	var calls sync.WaitGroup
	for i := range errs {
		calls.Go(func() { errs[i] = call() })
	}
	calls.Wait()
	check(t, errors.Join(errs[:]...))
}

func TestConcurrentRepeats(t *testing.T) {
	c, ctx := open(t), t.Context()
	r := claim(mib)
	together(t, func() error { _, err := c.controller.CreateVolume(ctx, r); return err })
	v := c.create(t, r)
	p := c.a.pod(t, v, capability(readWriteOnce))
	together(t, func() error { return p.stage(ctx) })
	together(t, func() error { return p.publish(ctx) })
	wantMounts(t, p.staging, 1)
	wantMounts(t, p.dir, 1)
	p.write(t, "file", []byte("kept"))
	c.create(t, r)
	check(t, p.has("file", []byte("kept")))

	take := &spec.CreateSnapshotRequest{Name: unique("snapshot"), SourceVolumeId: v.VolumeId}
	together(t, func() error { _, err := c.controller.CreateSnapshot(ctx, take); return err })
	s, err := c.controller.CreateSnapshot(ctx, take)
	check(t, err)
	together(t, p.unpublish)
	together(t, p.unstage)
	wantMounts(t, p.staging, 0)
	together(t, func() error { return errors.Join(c.delete(v.VolumeId), c.deleteSnapshot(s.Snapshot.SnapshotId)) })
	wantTraces(t, c.traces(t, v))
}

// The source has enough files that the copy is usually under way when the controller dies. The result must be the same
// whenever it does.
func TestControllerKilledDuringClone(t *testing.T) {
	c := open(t)
	source := c.create(t, claim(mib))
	writer := c.a.run(t, source)
	const files = 40
	for i := range files {
		check(t, os.WriteFile(writer.path(fmt.Sprint(i)), []byte{byte(i)}, 0o644))
	}
	doomed, err := c.startController(t.Context(), c.tokenFile)
	check(t, err)
	r := fromVolume(claim(mib), source.VolumeId)
	ctx, giveUp := context.WithCancel(t.Context())
	go doomed.CreateVolume(ctx, r)
	harness.Eventually(t, "the copy begins", func() error {
		if found := c.tracesOf(t, "csi-"+r.Name+"-"); !slices.Contains(found, "quota") {
			return fmt.Errorf("the hub has %q", found)
		}
		return nil
	})
	doomed.Kill()
	giveUp()

	reader := c.b.run(t, c.create(t, r))
	for i := range files {
		check(t, reader.has(fmt.Sprint(i), []byte{byte(i)}))
	}
	wantTraces(t, c.traces(t, source), "portal", "quota", "directory")
}

func TestTokenRotation(t *testing.T) {
	c := open(t)
	file := filepath.Join(t.TempDir(), "token")
	check(t, os.WriteFile(file, []byte("expired"), 0o600))
	own, err := c.startController(t.Context(), file)
	check(t, err)
	defer own.Stop()
	_, err = own.ListVolumes(t.Context(), &spec.ListVolumesRequest{})
	wantCode(t, err, codes.PermissionDenied, "token")
	check(t, c.writeToken(t.Context(), file))
	_, err = own.ListVolumes(t.Context(), &spec.ListVolumesRequest{})
	check(t, err)
}

func TestDeleteStaysInItsDirectory(t *testing.T) {
	c := open(t)
	precious := []byte("precious")
	root := c.a.run(t, static("portal="+namespace))
	outside := unique("outside")
	root.write(t, outside+"/file", precious)
	neighbor := c.create(t, claim(mib))
	root.write(t, dirOf(neighbor)+"/file", precious)
	v := c.create(t, claim(mib))
	lookalikes := []string{dirOf(v) + "0", dirOf(v) + ".old", "/" + outside + dirOf(v)}
	for _, dir := range lookalikes {
		root.write(t, dir+"/file", precious)
	}
	root.write(t, dirOf(v)+"/a/b/c/file", precious)
	for i, target := range []string{"/" + outside, "../../" + outside, "..", root.path(outside)} {
		check(t, os.Symlink(target, root.path(fmt.Sprint(dirOf(v), "/link", i))))
	}

	id, name := neighbor.VolumeId, neighbor.VolumeContext["portal"]
	for _, other := range []string{
		root.volume.VolumeId, namespace, name, namespace + "/", namespace + "/.", namespace + "/..", namespace + "/../" + outside, dirOf(neighbor),
		id + "/", id + "/..", id + "/file", id + "\n", id + "\x00", "/" + id, id[:len(id)-1], strings.ToUpper(id), id + ".00000000",
		v.VolumeId + "/../" + name, v.VolumeId + "0", v.VolumeId + ".old",
	} {
		check(t, c.delete(other))
	}
	wantTraces(t, c.traces(t, neighbor), "portal", "quota", "directory")

	// Somebody has taken over the portal's name.
	borrowed := system.Portal{Name: v.VolumeContext["portal"], Namespace: namespace, Path: "/" + outside}
	check(t, c.Hub.Admin.SetPortal(t.Context(), borrowed))
	check(t, c.delete(v.VolumeId))
	if _, err := os.Lstat(root.path(dirOf(v))); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the deleted volume's directory: %v", err)
	}
	check(t, c.Hub.Admin.RemovePortal(t.Context(), borrowed.Name)) // it fails if the portal is gone

	// Somebody has put a link in the place of the directory.
	check(t, os.Symlink("../"+outside, root.path(dirOf(v))))
	wantCode(t, c.delete(v.VolumeId), codes.FailedPrecondition, "not a directory")
	check(t, os.Remove(root.path(dirOf(v))))

	for _, dir := range append(lookalikes, outside, dirOf(neighbor)) {
		check(t, root.has(dir+"/file", precious))
	}
}
