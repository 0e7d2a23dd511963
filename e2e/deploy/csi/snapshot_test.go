package csi

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	spec "github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
)

func (c *cluster) deleteSnapshot(id string) error {
	_, err := c.controller.DeleteSnapshot(context.Background(), &spec.DeleteSnapshotRequest{SnapshotId: id})
	return err
}

// packBytes returns the size of the content in the hub's bucket.
func (c *cluster) packBytes(t *testing.T) (total int64) {
	t.Helper()
	garbage, err := c.Hub.Admin.Garbage(t.Context(), namespace)
	check(t, err)
	for _, kind := range garbage.Kinds {
		total += kind.Bytes
	}
	return total
}

// readAtHub returns how many bytes have been read through the hub's own spoke, which makes the copies.
func (c *cluster) readAtHub(t *testing.T) int64 {
	t.Helper()
	s, err := c.Hub.Admin.Status(t.Context())
	check(t, err)
	return s.Wan.Asked
}

func TestAScheduledSnapshotDoesNotKeepAVolume(t *testing.T) {
	c, ctx := open(t), t.Context()
	v := c.create(t, claim(mib))
	check(t, c.Hub.Admin.SetSchedule(ctx, admin.DefaultSchedule(namespace)))
	harness.Eventually(t, "the schedule takes a snapshot", func() error {
		all, err := c.Hub.Admin.Snapshots(ctx, namespace)
		if err == nil && len(all) == 0 {
			return errors.New("there is none")
		}
		return err
	})
	check(t, c.delete(v.VolumeId))
	if files, err := c.Hub.Admin.List(ctx, namespace, dirOf(v)); !errors.Is(err, fabric.NotExist) {
		t.Errorf("the volume's directory has %v: %v", files, err)
	}
	if listed, err := c.controller.ListSnapshots(ctx, &spec.ListSnapshotsRequest{}); err != nil || len(listed.Entries) > 0 {
		t.Errorf("Kubernetes sees %v: %v", listed, err)
	}
}

func TestSnapshotsAndClones(t *testing.T) {
	c := open(t)
	source := c.create(t, claim(8*mib))
	writer := c.a.run(t, source)
	weights := random(4 * mib)
	writer.write(t, "model/weights", weights)
	check(t, os.Link(writer.path("model/weights"), writer.path("linked")))
	check(t, os.Symlink("model/weights", writer.path("latest")))
	check(t, os.Chmod(writer.path("model"), 0o710))
	check(t, os.WriteFile(writer.path("step"), []byte("1"), 0o644)) // not synced: the snapshot waits for it
	stored, read := c.packBytes(t), c.readAtHub(t)
	if stored < 4*mib {
		t.Fatalf("the bucket has %d bytes", stored)
	}

	taken, err := c.controller.CreateSnapshot(t.Context(), &spec.CreateSnapshotRequest{Name: unique("snapshot"), SourceVolumeId: source.VolumeId})
	check(t, err)
	snapshot := taken.Snapshot.SnapshotId
	writer.write(t, "step", []byte("2"))
	cloned := c.create(t, fromVolume(claim(6*mib), source.VolumeId))
	writer.write(t, "step", []byte("3"))

	// The snapshot outlives its volume.
	writer.stop(t)
	check(t, c.delete(source.VolumeId))
	wantTraces(t, c.traces(t, source), "directory", "snapshot")
	restored := c.create(t, fromSnapshot(claim(6*mib), snapshot))
	tooSmall := fromSnapshot(claim(mib), snapshot)
	_, err = c.controller.CreateVolume(t.Context(), tooSmall)
	wantCode(t, err, codes.OutOfRange, "does not fit")
	wantTraces(t, c.tracesOf(t, "csi-"+tooSmall.Name+"-"))
	check(t, c.deleteSnapshot(snapshot))
	wantTraces(t, c.traces(t, source))

	if stored, read = c.packBytes(t)-stored, c.readAtHub(t)-read; stored >= int64(len(weights)) || read > 0 {
		t.Errorf("a snapshot and two copies of %d bytes read %d bytes and stored %d", len(weights), read, stored)
	}
	for step, v := range map[string]*spec.Volume{"1": restored, "2": cloned} {
		p := c.b.run(t, v)
		wantNames(t, p.dir, "latest linked model step")
		check(t, p.has("step", []byte(step)))
		check(t, p.has("latest", weights))
		if !os.SameFile(stat(t, p.path("linked")), stat(t, p.path("model/weights"))) {
			t.Error("the copy has split a hard link")
		}
		if mode := stat(t, filepath.Join(p.dir, "model")).Mode().Perm(); mode != 0o710 {
			t.Errorf("the copy of a directory has the mode %o", mode)
		}
		p.write(t, "step", []byte("own"))
	}
}

func stat(t *testing.T, file string) fs.FileInfo {
	t.Helper()
	info, err := os.Stat(file)
	check(t, err)
	return info
}
