package csi

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/protocols/fuse/mounts"
)

// stage makes sure that the staging path has a working mount of the volume's portal, and opens the volume's directory
// in it. It replaces a dead mount.
func (n *node) stage(ctx context.Context, w wantedMount) (*mounts.Bind, *os.File, error) {
	m, err := mountOn(w.staging)
	if err != nil {
		return nil, nil, err
	}
	if m != nil {
		if portalOf(m) != w.portal {
			return nil, nil, status.Errorf(codes.AlreadyExists, "%s has a mount of portal %s, not of %s", w.staging, portalOf(m), w.portal)
		}
		if isReadOnly(m) && !w.readOnly {
			return nil, nil, status.Errorf(codes.AlreadyExists, "%s has a read-only mount of the volume", w.staging)
		}
		dir, err := n.open(ctx, m, w)
		if !isDead(err) {
			return m, dir, err
		}
		n.log.Warn("replacing a dead mount", "dir", w.staging, "portal", w.portal, "err", err)
		if err := detachAll(ctx, w.staging); err != nil {
			return nil, nil, err
		}
	}
	m, dir, err := n.mount(ctx, w)
	if err != nil { // Kubernetes does not unstage what has failed to stage
		cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), claimTime)
		defer cancel()
		if failed := n.unstage(cleanup, w.staging); failed != nil {
			n.log.Warn("cannot remove an unusable mount", "dir", w.staging, "err", failed)
		}
		return nil, nil, err
	}
	if w.warm {
		if err := n.warm(ctx, w); err != nil { // the volume works without it
			n.log.Warn("cannot start to warm a volume", "portal", w.portal, "err", err)
		}
	}
	return m, dir, nil
}

// mount asks the spoke for a mount. A spoke fetches a portal that it does not know yet.
func (n *node) mount(ctx context.Context, w wantedMount) (*mounts.Bind, *os.File, error) {
	// A stopped spoke would find the request to mount when it resumes, so it gets a harmless one first.
	if _, err := n.spoke.WarmJobs(ctx); err != nil {
		return nil, nil, status.Errorf(codes.Unavailable, "the spoke of this node does not answer: %v", err)
	}
	var err error
	if w.singleNode {
		err = n.claims.take(ctx, newClaimRecord(w.portal, w.volumeID, w.staging))
	}
	if err == nil {
		err = n.mountUnguarded(ctx, admin.Mount{
			Portal: w.portal, Dir: w.staging, NoOpen: w.noOpen, Passthrough: w.passthrough.Bytes, Stream: w.stream,
		})
	}
	if err != nil && ignoreMissing(err) == nil {
		return nil, nil, explainMissing(w, err)
	} else if err != nil {
		return nil, nil, err
	}
	m, err := mountOn(w.staging)
	if err != nil {
		return nil, nil, err
	}
	if m == nil || portalOf(m) != w.portal {
		return nil, nil, status.Errorf(codes.FailedPrecondition,
			"the spoke has mounted %s, but the driver does not see it: "+
				"both need that directory with Bidirectional mount propagation", w.staging)
	}
	if err := n.protect(ctx, m, w); err != nil {
		return nil, nil, err
	}
	dir, err := n.open(ctx, m, w)
	return m, dir, err
}

// mountUnguarded takes the spoke's guard off the directory beneath the mount. No pod can reach that directory, and the
// kubelet must be able to remove it whatever becomes of the driver.
func (n *node) mountUnguarded(ctx context.Context, m admin.Mount) error {
	os.Mkdir(m.Dir, 0o755) // the kubelet has normally done that
	point, err := mounts.OpenPoint(m.Dir)
	if err != nil { // the driver does not share the directory with the spoke, which its caller reports
		return n.spoke.Mount(ctx, m)
	}
	defer point.Close()
	if err := n.spoke.Mount(ctx, m); err != nil {
		return err
	}
	return point.Release()
}

// explainMissing adds the likely causes to the error of a portal that the spoke cannot find.
func explainMissing(w wantedMount, err error) error {
	if _, isView := parseView(w.volumeID); isView || w.dynamic {
		return fmt.Errorf("%w (is this spoke granted the namespace? If so, the volume's data was removed at the hub, "+
			"or the hub was restored from a backup that is older than the claim: delete the claim and create it again)", err)
	}
	return fmt.Errorf("%w (do the portal and its directory exist, and is this spoke granted their namespace?)", err)
}

// protect makes the file system of a read-only volume read-only. The flag of a pod's mount is not enough: a container
// runtime clears it unless the pod itself asks for read-only.
func (n *node) protect(ctx context.Context, m *mounts.Bind, w wantedMount) error {
	if !w.readOnly || isReadOnly(m) {
		return nil
	}
	if _, err := ask(ctx, n, m,
		"remount", func() (bool, error) { return true, unix.Mount("", m.Dir, "", remountReadOnly, "") }); err != nil {
		return fmt.Errorf("make %s read-only: %w", m.Dir, err)
	}
	return nil
}

// open opens the volume's directory in its staging mount.
func (n *node) open(ctx context.Context, m *mounts.Bind, w wantedMount) (*os.File, error) {
	dir, err := ask(ctx, n, m, "open", func() (*os.File, error) { return openBeneath(m, w.path) })
	switch {
	case err == nil:
		return dir, nil
	case len(w.path) > 0 && errors.Is(err, fs.ErrNotExist):
		return nil, status.Errorf(codes.NotFound, `volume attribute "path": portal %s has no directory %q`, w.portal, w.subdir())
	case len(w.path) > 0 && (errors.Is(err, unix.ENOTDIR) || errors.Is(err, unix.ELOOP)):
		return nil, invalid(`volume attribute "path": %q in portal %s is not a directory; symbolic links are not followed`,
			w.subdir(), w.portal)
	}
	return nil, fmt.Errorf("open %s: %w", w.staging, err)
}

// warm starts to fetch the volume into the spoke's cache, unless that is under way.
func (n *node) warm(ctx context.Context, w wantedMount) error {
	tree := admin.Subtree{Portal: w.portal, Path: w.subdir()}
	jobs, err := n.spoke.WarmJobs(ctx)
	if err != nil || slices.ContainsFunc(jobs, func(j admin.WarmJob) bool { return j.Subtree == tree && j.Active() }) {
		return err
	}
	_, err = n.spoke.Warm(ctx, admin.WarmRequest{Subtree: tree})
	return err
}

func (n *node) unstage(ctx context.Context, staging string) error {
	if err := detachAll(ctx, staging); err != nil {
		return err
	}
	if err := mounts.Release(staging); err != nil {
		return err
	}
	if err := n.claims.settle(ctx, staging); err != nil {
		n.log.Warn("cannot release the claim of a single-node volume; will retry", "err", err)
	}
	return nil
}
