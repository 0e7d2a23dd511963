package csi

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/spokefs/spokefs/protocols/fuse/mounts"
)

// publish binds the volume's directory to target. It stages the volume if it has to, because Kubernetes does not know
// when a staging mount has died. The kubelet repeats the call for as long as the pod runs: that replaces a dead mount,
// and changes nothing about one that works.
func (n *node) publish(ctx context.Context, w wantedMount, target string, readOnly bool) error {
	old, err := mountOn(target)
	if err != nil {
		return err
	}
	if old != nil && !shows(old, w, readOnly) {
		return status.Errorf(codes.AlreadyExists, "%s has a mount of %s in portal %s with the options %s",
			target, old.Root, portalOf(old), strings.Join(old.Flags, ","))
	}
	staged, dir, err := n.stage(ctx, w)
	if err != nil {
		return err
	}
	defer dir.Close()
	if old != nil && old.Device == staged.Device && old.Root == w.subdir() {
		return nil
	}
	if w.group >= 0 && !readOnly {
		if _, err := ask(ctx, n, staged, "chown", func() (bool, error) { return true, giveToGroup(staged, w) }); err != nil {
			return fmt.Errorf("fsGroup %d: %w", w.group, err)
		}
	}
	if old != nil { // it is of an earlier staging mount, or of a removed directory
		err = rebind(ctx, dir, target, readOnly)
	} else if err = os.MkdirAll(target, 0o750); err == nil {
		err = bind(dir, target, readOnly)
	}
	if err != nil {
		return fmt.Errorf("bind %s to %s: %w", dir.Name(), target, err)
	}
	return nil
}

// shows reports whether a mount is what a request asks for, alive or dead.
func shows(m *mounts.Bind, w wantedMount, readOnly bool) bool {
	return portalOf(m) == w.portal && strings.TrimSuffix(m.Root, "//deleted") == w.subdir() && slices.Contains(m.Flags, "ro") == readOnly
}

// groupBits let a directory's group use it, and pass that group on to what is created in it.
const groupBits = unix.S_ISGID | 0o070

// giveToGroup applies a pod's fsGroup to the volume's top directory, and to nothing below it. Existing data that
// already belongs to a group stays as it is, because other users depend on that.
func giveToGroup(m *mounts.Bind, w wantedMount) error {
	dir, err := openBeneath(m, w.path)
	if err != nil {
		return err
	}
	defer dir.Close()
	st, err := statFresh(dir)
	if err != nil || !w.dynamic && st.Gid != 0 || int(st.Gid) == w.group && st.Mode&groupBits == groupBits {
		return err
	}
	// The group comes last: it is what marks existing data as done.
	err = retryInterrupted(func() error { return unix.Chmod(procPath(dir), uint32(st.Mode)&0o7777|groupBits) })
	if err == nil {
		err = os.Chown(procPath(dir), -1, w.group)
	}
	if errors.Is(err, unix.EROFS) { // the portal or the spoke's grant is read-only
		return nil
	}
	return err
}
