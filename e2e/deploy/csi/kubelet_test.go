package csi

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	spec "github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/spokefs/spokefs/protocols/fuse/mounts"
)

// This file makes the calls that the provisioner and the kubelet make.

const mib = 1 << 20

const (
	readWriteMany = spec.VolumeCapability_AccessMode_MULTI_NODE_MULTI_WRITER
	readOnlyMany  = spec.VolumeCapability_AccessMode_MULTI_NODE_READER_ONLY
	readWriteOnce = spec.VolumeCapability_AccessMode_SINGLE_NODE_WRITER
)

func capability(mode spec.VolumeCapability_AccessMode_Mode, options ...string) *spec.VolumeCapability {
	return &spec.VolumeCapability{
		AccessType: &spec.VolumeCapability_Mount{Mount: &spec.VolumeCapability_MountVolume{MountFlags: options}},
		AccessMode: &spec.VolumeCapability_AccessMode{Mode: mode},
	}
}

func withGroup(group string) *spec.VolumeCapability {
	c := capability(readWriteMany)
	c.GetMount().VolumeMountGroup = group
	return c
}

// claim returns a request for a new volume. parameters are written KEY=VALUE.
func claim(size int64, parameters ...string) *spec.CreateVolumeRequest {
	r := &spec.CreateVolumeRequest{
		Name: unique("pvc"), CapacityRange: &spec.CapacityRange{RequiredBytes: size}, VolumeCapabilities: []*spec.VolumeCapability{capability(readWriteMany)},
		Parameters: map[string]string{"namespace": namespace, "csi.storage.k8s.io/pvc/name": "data"},
	}
	maps.Copy(r.Parameters, pairs(parameters))
	return r
}

func pairs(all []string) map[string]string {
	m := map[string]string{}
	for _, pair := range all {
		key, value, _ := strings.Cut(pair, "=")
		m[key] = value
	}
	return m
}

func fromSnapshot(r *spec.CreateVolumeRequest, id string) *spec.CreateVolumeRequest {
	r.VolumeContentSource = &spec.VolumeContentSource{Type: &spec.VolumeContentSource_Snapshot{Snapshot: &spec.VolumeContentSource_SnapshotSource{SnapshotId: id}}}
	return r
}

func fromVolume(r *spec.CreateVolumeRequest, id string) *spec.CreateVolumeRequest {
	r.VolumeContentSource = &spec.VolumeContentSource{Type: &spec.VolumeContentSource_Volume{Volume: &spec.VolumeContentSource_VolumeSource{VolumeId: id}}}
	return r
}

// create makes a volume, which is deleted after the test.
func (c *cluster) create(t *testing.T, r *spec.CreateVolumeRequest) *spec.Volume {
	t.Helper()
	made, err := c.controller.CreateVolume(t.Context(), r)
	check(t, err)
	t.Cleanup(func() { check(t, c.delete(made.Volume.VolumeId)) })
	made.Volume.VolumeContext["storage.kubernetes.io/csiProvisionerIdentity"] = "1-csi.spokefs.io"
	return made.Volume
}

func (c *cluster) delete(id string) error {
	_, err := c.controller.DeleteVolume(context.Background(), &spec.DeleteVolumeRequest{VolumeId: id})
	return err
}

// static returns a volume on existing data. attributes are written KEY=VALUE.
func static(attributes ...string) *spec.Volume {
	return &spec.Volume{VolumeId: unique("existing"), VolumeContext: pairs(attributes)}
}

// dirOf returns the path of a dynamic volume in its namespace.
func dirOf(v *spec.Volume) string {
	return "/csi-volumes/" + strings.TrimPrefix(v.VolumeId, namespace+"/")
}

// pod is one use of a volume on a machine.
type pod struct {
	*machine
	volume       *spec.Volume
	capability   *spec.VolumeCapability
	readOnly     bool
	staging, dir string
}

// pod returns a pod that has not started. Whatever it mounts is removed after the test.
func (m *machine) pod(t *testing.T, v *spec.Volume, c *spec.VolumeCapability) *pod {
	t.Helper()
	p := &pod{machine: m, volume: v, capability: c,
		staging: filepath.Join(m.dir, "plugins", v.VolumeId, "globalmount"), dir: filepath.Join(m.dir, "pods", unique("pod"), "mount")}
	check(t, os.MkdirAll(filepath.Dir(p.staging), 0o755))
	check(t, os.MkdirAll(filepath.Dir(p.dir), 0o755))
	t.Cleanup(func() { p.stop(t) })
	return p
}

// run starts a pod with a ReadWriteMany volume.
func (m *machine) run(t *testing.T, v *spec.Volume) *pod {
	t.Helper()
	return m.pod(t, v, capability(readWriteMany)).start(t)
}

func (p *pod) start(t *testing.T) *pod {
	t.Helper()
	check(t, p.stage(t.Context()))
	check(t, p.publish(t.Context()))
	return p
}

func (p *pod) stop(t *testing.T) {
	t.Helper()
	check(t, p.unpublish())
	check(t, p.unstage())
}

func (p *pod) stage(ctx context.Context) error {
	_, err := p.NodeStageVolume(ctx, &spec.NodeStageVolumeRequest{
		VolumeId: p.volume.VolumeId, VolumeContext: p.volume.VolumeContext, VolumeCapability: p.capability, StagingTargetPath: p.staging,
	})
	return err
}

func (p *pod) publish(ctx context.Context) error {
	_, err := p.NodePublishVolume(ctx, &spec.NodePublishVolumeRequest{
		VolumeId: p.volume.VolumeId, VolumeContext: p.volume.VolumeContext, VolumeCapability: p.capability, StagingTargetPath: p.staging,
		TargetPath: p.dir, Readonly: p.readOnly,
	})
	return err
}

func (p *pod) unpublish() error {
	_, err := p.NodeUnpublishVolume(context.Background(), &spec.NodeUnpublishVolumeRequest{VolumeId: p.volume.VolumeId, TargetPath: p.dir})
	return err
}

func (p *pod) unstage() error {
	_, err := p.NodeUnstageVolume(context.Background(), &spec.NodeUnstageVolumeRequest{VolumeId: p.volume.VolumeId, StagingTargetPath: p.staging})
	return err
}

func (p *pod) stats(ctx context.Context) (*spec.NodeGetVolumeStatsResponse, error) {
	return p.NodeGetVolumeStats(ctx, &spec.NodeGetVolumeStatsRequest{VolumeId: p.volume.VolumeId, VolumePath: p.dir})
}

func (p *pod) path(name string) string { return filepath.Join(p.dir, name) }

// write creates a file and its directories, and syncs it.
func (p *pod) write(t *testing.T, name string, content []byte) {
	t.Helper()
	check(t, os.MkdirAll(filepath.Dir(p.path(name)), 0o755))
	check(t, writeAndSync(p.path(name), content))
}

func writeAndSync(file string, content []byte) error {
	f, err := os.Create(file)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.Write(content); err != nil {
		return err
	}
	return f.Sync()
}

func (p *pod) has(name string, want []byte) error { return hasContent(p.path(name), want) }

func hasContent(file string, want []byte) error {
	got, err := os.ReadFile(file)
	if err == nil && !bytes.Equal(got, want) {
		return fmt.Errorf("%s has %d bytes %.20q, want %d bytes %.20q", file, len(got), got, len(want), want)
	}
	return err
}

// names returns the names in a directory, separated by spaces.
func names(dir string) (string, error) {
	entries, err := os.ReadDir(dir)
	var all []string
	for _, e := range entries {
		all = append(all, e.Name())
	}
	return strings.Join(all, " "), err
}

func wantNames(t *testing.T, dir, want string) {
	t.Helper()
	if got, err := names(dir); err != nil || got != want {
		t.Errorf("%s has %q, want %q: %v", dir, got, want, err)
	}
}

func wantMounts(t *testing.T, dir string, want int) {
	t.Helper()
	if stack, err := mounts.Stack(dir); err != nil || len(stack) != want {
		t.Errorf("%s has %d mounts, want %d: %v", dir, len(stack), want, err)
	}
}

func random(n int) []byte {
	p := make([]byte, n)
	rand.Read(p)
	return p
}
