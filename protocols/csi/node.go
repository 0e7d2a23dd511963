package csi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	spec "github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/protocols/fuse/mounts"
)

const (
	// callTime bounds a call that needs the spoke.
	callTime = 30 * time.Second
	// removalTime bounds an unpublish or unstage, which may have to wait for such a call first.
	removalTime = callTime + 15*time.Second
)

// NodeConfig configures the node service.
type NodeConfig struct {
	// NodeID is the node's name in Kubernetes.
	NodeID string
	// Socket is the admin socket of the node's spoke, which must see the staging paths under the same names.
	Socket string
	// ClaimsDir is a directory that outlasts this process. It is created when it is first needed.
	ClaimsDir string
	Version   string
	Log       *slog.Logger
}

// ServeNode answers on l until ctx ends. It leaves all mounts in place.
func ServeNode(ctx context.Context, l net.Listener, cfg NodeConfig) error {
	n := &node{id: cfg.NodeID, spoke: admin.Dial(cfg.Socket), log: cfg.Log}
	n.claims = claims{dir: cfg.ClaimsDir, socket: cfg.Socket, spoke: n.spoke, paths: &n.paths, log: cfg.Log}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go n.claims.keep(ctx, n.claims.spokeStart())
	return serve(ctx, l, cfg.Version, cfg.Log, func(g *grpc.Server) { spec.RegisterNodeServer(g, n) })
}

type node struct {
	spec.UnimplementedNodeServer
	id     string
	spoke  *admin.Client
	log    *slog.Logger
	claims claims
	paths  locks // of mount points; a target is locked before its staging path
	asking locks // of questions to a mount
}

// wantedMount is a checked request to stage or publish a volume.
type wantedMount struct {
	attributes
	access
	volumeID, staging string
}

func parseMount(volumeID, staging string, c *spec.VolumeCapability, given map[string]string) (w wantedMount, _ error) {
	var badAccess, badStaging, badAttributes error
	w.volumeID = volumeID
	w.access, badAccess = parseAccess(c)
	w.staging, badStaging = resolve("staging_target_path", staging)
	w.attributes, badAttributes = parseAttributes(volumeID, given)
	return w, cmp.Or(required("volume_id", volumeID), badAccess, badStaging, badAttributes)
}

// withPath runs do with the lock of a mount point, and with a time limit.
func (n *node) withPath(ctx context.Context, dir string, limit time.Duration, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	unlock, err := n.paths.lock(ctx, dir)
	if err != nil {
		return err
	}
	defer unlock()
	return do(ctx)
}

// ask runs system calls that a mount has to answer, and waits for them until ctx ends. They cannot be canceled, so a
// mount gets one question of a kind at a time, and a hung one ties up no more threads than that.
func ask[T any](ctx context.Context, n *node, m *mounts.Bind, kind string, calls func() (T, error)) (none T, _ error) {
	type answer struct {
		value T
		err   error
	}
	answered := make(chan answer, 1)
	if unlock, err := n.asking.lock(ctx, kind+" "+m.Device); err == nil {
		go func() {
			defer unlock()
			value, err := calls()
			answered <- answer{value, err} // a file that nobody receives is closed by its finalizer
		}()
	}
	select {
	case a := <-answered:
		return a.value, a.err
	case <-ctx.Done():
		return none, status.Errorf(codes.Unavailable,
			"the mount of portal %s does not answer: its spoke is stopped or cannot reach the hub", portalOf(m))
	}
}

func (n *node) NodeGetInfo(context.Context, *spec.NodeGetInfoRequest) (*spec.NodeGetInfoResponse, error) {
	return &spec.NodeGetInfoResponse{NodeId: n.id}, nil
}

func (n *node) NodeGetCapabilities(context.Context, *spec.NodeGetCapabilitiesRequest) (*spec.NodeGetCapabilitiesResponse, error) {
	out := &spec.NodeGetCapabilitiesResponse{}
	for _, t := range []spec.NodeServiceCapability_RPC_Type{
		spec.NodeServiceCapability_RPC_STAGE_UNSTAGE_VOLUME, spec.NodeServiceCapability_RPC_GET_VOLUME_STATS,
		spec.NodeServiceCapability_RPC_VOLUME_MOUNT_GROUP,
	} {
		rpc := &spec.NodeServiceCapability_RPC{Type: t}
		out.Capabilities = append(out.Capabilities, &spec.NodeServiceCapability{Type: &spec.NodeServiceCapability_Rpc{Rpc: rpc}})
	}
	return out, nil
}

func (n *node) NodeStageVolume(ctx context.Context, r *spec.NodeStageVolumeRequest) (*spec.NodeStageVolumeResponse, error) {
	w, err := parseMount(r.VolumeId, r.StagingTargetPath, r.VolumeCapability, r.VolumeContext)
	if err != nil {
		return nil, err
	}
	return &spec.NodeStageVolumeResponse{}, n.withPath(ctx, w.staging, callTime, func(ctx context.Context) error {
		m, dir, err := n.stage(ctx, w)
		if err != nil {
			return err
		}
		dir.Close()
		return n.protect(ctx, m, w) // an earlier call may have ended before it did that
	})
}

func (n *node) NodePublishVolume(ctx context.Context, r *spec.NodePublishVolumeRequest) (*spec.NodePublishVolumeResponse, error) {
	target, badTarget := resolve("target_path", r.TargetPath)
	w, err := parseMount(r.VolumeId, r.StagingTargetPath, r.VolumeCapability, r.VolumeContext)
	if err := cmp.Or(badTarget, err); err != nil {
		return nil, err
	}
	if target == w.staging {
		return nil, invalid("target_path must differ from staging_target_path")
	}
	readOnly := w.readOnly || r.Readonly
	return &spec.NodePublishVolumeResponse{}, n.withPath(ctx, target, callTime, func(ctx context.Context) error {
		return n.withPath(ctx, w.staging, callTime, func(ctx context.Context) error { return n.publish(ctx, w, target, readOnly) })
	})
}

// awaitPublished returns once the hub has what was written through the mount on dir. Kubernetes removes a machine whose
// volumes are unmounted, and its journal with it. It repeats a call that fails.
func (n *node) awaitPublished(ctx context.Context, volumeID, dir string) error {
	m, err := mountOn(dir)
	if err != nil || m == nil || isReadOnly(m) || slices.Contains(m.Flags, "ro") {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	namespace := "" // all, since a static volume does not name its own
	if v, dynamic := parseVolume(volumeID); dynamic {
		namespace = v.namespace
	}
	if err := n.spoke.PublishWrites(ctx, namespace); err != nil {
		return status.Errorf(codes.Unavailable, "the spoke of this node may have writes to portal %s that are not at the hub yet: %v",
			portalOf(m), err)
	}
	return nil
}

// NodeUnpublishVolume needs no answer from the mount, and the spoke only if the mount is writable.
func (n *node) NodeUnpublishVolume(ctx context.Context, r *spec.NodeUnpublishVolumeRequest) (*spec.NodeUnpublishVolumeResponse, error) {
	target, err := resolve("target_path", r.TargetPath)
	if err := cmp.Or(required("volume_id", r.VolumeId), err); err != nil {
		return nil, err
	}
	return &spec.NodeUnpublishVolumeResponse{}, n.withPath(ctx, target, removalTime, func(ctx context.Context) error {
		if err := n.awaitPublished(ctx, r.VolumeId, target); err != nil {
			return err
		}
		if err := detachAll(ctx, target); err != nil {
			return err
		}
		if err := unix.Rmdir(target); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return &os.PathError{Op: "remove", Path: target, Err: err}
		}
		return nil
	})
}

// NodeUnstageVolume does not ask the spoke to unmount: a stopped spoke would act on that later, perhaps on a newer
// mount. The spoke notices the end of the mount.
func (n *node) NodeUnstageVolume(ctx context.Context, r *spec.NodeUnstageVolumeRequest) (*spec.NodeUnstageVolumeResponse, error) {
	staging, err := resolve("staging_target_path", r.StagingTargetPath)
	if err := cmp.Or(required("volume_id", r.VolumeId), err); err != nil {
		return nil, err
	}
	return &spec.NodeUnstageVolumeResponse{}, n.withPath(ctx, staging, removalTime, func(ctx context.Context) error {
		if err := n.awaitPublished(ctx, r.VolumeId, staging); err != nil {
			return err
		}
		return n.unstage(ctx, staging)
	})
}

// NodeGetVolumeStats reports the counters of the volume's quota.
func (n *node) NodeGetVolumeStats(ctx context.Context, r *spec.NodeGetVolumeStatsRequest) (*spec.NodeGetVolumeStatsResponse, error) {
	if err := cmp.Or(required("volume_id", r.VolumeId), required("volume_path", r.VolumePath)); err != nil {
		return nil, err
	}
	var m *mounts.Bind
	if filepath.IsAbs(r.VolumePath) {
		dir, err := resolve("volume_path", r.VolumePath)
		if err == nil {
			m, err = mountOn(dir)
		}
		if err != nil {
			return nil, err
		}
	}
	if v, dynamic := parseVolume(r.VolumeId); m == nil || dynamic && v.portal != portalOf(m) {
		return nil, status.Errorf(codes.NotFound, "volume %.200q is not mounted on %.200q", r.VolumeId, r.VolumePath)
	}
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	st, err := ask(ctx, n, m, "statfs", func() (st unix.Statfs_t, err error) {
		err = retryInterrupted(func() error { return unix.Statfs(m.Dir, &st) })
		return st, err
	})
	if err != nil {
		return nil, fmt.Errorf("statistics of %s: %w", m.Dir, err)
	}
	usage := func(unit spec.VolumeUsage_Unit, total, free uint64, size int64) *spec.VolumeUsage {
		return &spec.VolumeUsage{Unit: unit, Total: int64(total) * size, Available: int64(free) * size, Used: int64(total-free) * size}
	}
	return &spec.NodeGetVolumeStatsResponse{Usage: []*spec.VolumeUsage{
		usage(spec.VolumeUsage_BYTES, st.Blocks, st.Bfree, int64(st.Bsize)), usage(spec.VolumeUsage_INODES, st.Files, st.Ffree, 1),
	}}, nil
}
