package kube

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// nfsDriver is csi-driver-nfs in a guest. The kubelet cannot use a guest's mounts, so the test makes its calls.
type nfsDriver struct {
	csi.ControllerClient
	csi.NodeClient
	t     *testing.T
	ctx   context.Context
	guest guest
	class nfsClass
}

func runNFSDriver(t *testing.T, g guest, class nfsClass) {
	program := os.Getenv("SPOKEFS_NFS_PLUGIN")
	if program == "" {
		t.Skip("its makers publish only images: set SPOKEFS_NFS_PLUGIN to the path of their nfsplugin, outside /tmp")
	}
	g.Run(fmt.Sprintf("umount /mnt; %q --nodeid guest --endpoint tcp://0.0.0.0:7000 >/tmp/driver.log 2>&1 &", program))
	dial := func(_ context.Context, addr string) (c net.Conn, err error) {
		err = g.lan.Switch.Do(func() (err error) { c, err = net.Dial("tcp4", addr); return err })
		return c, err
	}
	conn, err := grpc.NewClient("passthrough:///"+g.Addr+":7000", grpc.WithContextDialer(dial),
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(grpc.WaitForReady(true)))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	d := nfsDriver{csi.NewControllerClient(conn), csi.NewNodeClient(conn), t, ctx, g, class}
	d.useVolume("vers=4.2", nil)
	d.useVolume("vers=4.1", class.options)
	d.useVolume("vers=3", []string{"vers=3", "proto=tcp", "nolock"})
}

func (d nfsDriver) must(_ any, err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatalf("%v\n%s", err, d.guest.Run("tail -n 30 /tmp/driver.log"))
	}
}

// useVolume creates a volume, writes to it as a plain user, and deletes it.
func (d nfsDriver) useVolume(version string, options []string) {
	const target = "/tmp/target"
	use := &csi.VolumeCapability{
		AccessType: &csi.VolumeCapability_Mount{Mount: &csi.VolumeCapability_MountVolume{MountFlags: options}},
		AccessMode: &csi.VolumeCapability_AccessMode{Mode: csi.VolumeCapability_AccessMode_MULTI_NODE_MULTI_WRITER},
	}
	created, err := d.CreateVolume(d.ctx, &csi.CreateVolumeRequest{
		Name: "claim-" + version, VolumeCapabilities: []*csi.VolumeCapability{use},
		Parameters: map[string]string{"server": d.class.server, "share": d.class.share, "mountPermissions": d.class.mode},
	})
	d.must(nil, err)
	id := created.Volume.VolumeId
	d.must(d.NodePublishVolume(d.ctx, &csi.NodePublishVolumeRequest{
		VolumeId: id, VolumeContext: created.Volume.VolumeContext, TargetPath: target, VolumeCapability: use,
	}))
	d.must(d.guest.Try(fmt.Sprintf("grep '%s .*,%s,' /proc/mounts", target, version)))
	d.must(d.guest.Try("setpriv --reuid 1000 --regid 1000 --clear-groups cp /bin/bash " + target + " && cmp /bin/bash " + target + "/bash"))
	d.must(d.NodeGetVolumeStats(d.ctx, &csi.NodeGetVolumeStatsRequest{VolumeId: id, VolumePath: target}))
	d.must(d.NodeUnpublishVolume(d.ctx, &csi.NodeUnpublishVolumeRequest{VolumeId: id, TargetPath: target}))
	d.must(d.DeleteVolume(d.ctx, &csi.DeleteVolumeRequest{VolumeId: id}))
	left := d.guest.Run(fmt.Sprintf("mount -t nfs %s:%s /mnt && ls /mnt && umount /mnt", d.class.server, d.class.share))
	if strings.Contains(left, "claim-") {
		d.t.Errorf("after the volume's deletion, the share has %q", left)
	}
}
