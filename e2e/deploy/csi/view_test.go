package csi

import (
	"os"
	"slices"
	"testing"

	spec "github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

func readOnly(r *spec.CreateVolumeRequest) *spec.CreateVolumeRequest {
	r.VolumeCapabilities = []*spec.VolumeCapability{capability(readOnlyMany)}
	return r
}

// shownBy returns the snapshot of a volume's portal, or "no portal".
func (c *cluster) shownBy(t *testing.T, v *spec.Volume) string {
	t.Helper()
	portals, err := c.Hub.Admin.Portals(t.Context())
	check(t, err)
	if i := slices.IndexFunc(portals, func(p system.Portal) bool { return p.Name == v.VolumeContext["portal"] }); i >= 0 {
		return portals[i].Snapshot
	}
	return "no portal"
}

func TestReadOnlyClaimOfASnapshot(t *testing.T) {
	c, ctx := open(t), t.Context()
	source := c.create(t, claim(4*mib))
	writer := c.a.run(t, source)
	weights := random(2 * mib)
	writer.write(t, "model/weights", weights)
	taken, err := c.controller.CreateSnapshot(ctx, &spec.CreateSnapshotRequest{Name: unique("snapshot"), SourceVolumeId: source.VolumeId})
	check(t, err)
	snapshot := taken.Snapshot.SnapshotId
	writer.write(t, "model/weights", []byte("later"))
	writer.stop(t)
	check(t, c.delete(source.VolumeId))

	r := readOnly(fromSnapshot(claim(mib, "durable=spoke"), snapshot)) // too small for a copy
	v := c.create(t, r)
	if again := c.create(t, r); again.VolumeId != v.VolumeId || namespace+"/snapshots/"+c.shownBy(t, v) != snapshot {
		t.Errorf("the volumes are %s and %s, and show %q", v.VolumeId, again.VolumeId, c.shownBy(t, v))
	}
	wantTraces(t, c.tracesOf(t, "csi-"+r.Name+"-"))
	_, err = c.controller.CreateVolume(ctx, fromSnapshot(&spec.CreateVolumeRequest{
		Name: r.Name, Parameters: r.Parameters, VolumeCapabilities: []*spec.VolumeCapability{capability(readWriteMany)},
	}, snapshot))
	wantCode(t, err, codes.AlreadyExists, "other parameters")

	reader := c.b.pod(t, v, withGroup("3000")).start(t) // even a node that is asked for a writable mount
	wantErrno(t, os.WriteFile(reader.path("new"), nil, 0o644), unix.EROFS)
	wantCode(t, c.deleteSnapshot(snapshot), codes.FailedPrecondition, "delete its claim first")
	check(t, reader.has("model/weights", weights))

	listed, err := c.controller.ListVolumes(ctx, &spec.ListVolumesRequest{})
	check(t, err)
	if !slices.ContainsFunc(listed.Entries, func(e *spec.ListVolumesResponse_Entry) bool { return e.Volume.VolumeId == v.VolumeId }) {
		t.Errorf("the volume is not among %v", listed.Entries)
	}
	_, err = c.controller.CreateSnapshot(ctx, &spec.CreateSnapshotRequest{Name: unique("snapshot"), SourceVolumeId: v.VolumeId})
	wantCode(t, err, codes.InvalidArgument, "shows a snapshot already")
	clone := c.create(t, fromVolume(claim(4*mib), v.VolumeId))

	reader.stop(t)
	check(t, c.delete(v.VolumeId))
	if got := c.shownBy(t, v); got != "no portal" {
		t.Errorf("the deleted volume shows %q", got)
	}
	check(t, c.deleteSnapshot(snapshot))
	wantTraces(t, c.traces(t, source))
	check(t, c.a.run(t, clone).has("model/weights", weights))
}

func TestClassThatShowsASnapshot(t *testing.T) {
	c, ctx := open(t), t.Context()
	source := c.create(t, claim(mib))
	writer := c.a.run(t, source)
	writer.write(t, "train/sample", []byte("first"))
	snapshot := admin.Snapshot{Namespace: namespace, Name: unique("release"), Path: dirOf(source)}
	check(t, c.Hub.Admin.TakeSnapshot(ctx, snapshot))
	writer.write(t, "train/sample", []byte("second"))
	class := "snapshot=" + snapshot.Name

	for file, parameters := range map[string][]string{"train/sample": {class}, "sample": {class, "path=" + dirOf(source) + "/train"}} {
		v := c.create(t, readOnly(claim(mib, parameters...)))
		p := c.b.pod(t, v, capability(readOnlyMany)).start(t)
		check(t, p.has(file, []byte("first")))
		p.stop(t)
		check(t, c.delete(v.VolumeId))
	}

	for _, bad := range []struct {
		request *spec.CreateVolumeRequest
		code    codes.Code
		text    string
	}{
		{claim(mib, class), codes.InvalidArgument, "must be ReadOnlyMany"},
		{readOnly(fromVolume(claim(mib, class), source.VolumeId)), codes.InvalidArgument, "no dataSource"},
		{readOnly(claim(mib, "snapshot=missing")), codes.NotFound, `no snapshot "missing"`},
		{readOnly(claim(mib, "snapshot=")), codes.InvalidArgument, `"snapshot"`},
		{readOnly(claim(mib, "path=/train")), codes.InvalidArgument, `"path" needs "snapshot"`},
		{readOnly(claim(mib, class, "path=train")), codes.InvalidArgument, "must be absolute"},
		{readOnly(claim(mib, class, "path=/")), codes.InvalidArgument, "has no directory /"},
		{readOnly(claim(mib, class, "durable=spoke")), codes.InvalidArgument, "do not apply"},
	} {
		_, err := c.controller.CreateVolume(ctx, bad.request)
		wantCode(t, err, bad.code, bad.text)
	}

	// The snapshot has outlived its volumes, and an operator may remove it under one.
	v := c.create(t, readOnly(claim(mib, class)))
	check(t, c.Hub.Admin.DropSnapshot(ctx, admin.Snapshot{Namespace: namespace, Name: snapshot.Name}))
	_, err := c.controller.CreateVolume(ctx, fromVolume(claim(mib), v.VolumeId))
	wantCode(t, err, codes.NotFound, "its snapshot does not exist")
}
