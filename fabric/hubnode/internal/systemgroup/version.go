package systemgroup

import (
	"context"
	"fmt"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/feature"
	"github.com/spokefs/spokefs/storage"
)

// ClusterVersion returns the cluster version according to this node's replica.
func (sg *Group) ClusterVersion() uint32 {
	v, done := sg.Local()
	defer done()
	return system.Level(v)
}

// NewestForm returns the newest form of a blob that the cluster version allows.
func (sg *Group) NewestForm() storage.Form {
	if !feature.Has(sg.ClusterVersion(), feature.Planes) {
		return storage.Zstd
	}
	return storage.Planes
}

// CheckVersion returns Unsupported if a node does not support the cluster version, and Unavailable if this node cannot
// tell.
func (sg *Group) CheckVersion(ctx context.Context, node string, speaks fabric.Versions) error {
	if speaks.Min > sg.ClusterVersion() && sg.Sync(ctx) != nil { // it may have been raised
		return fabric.Unavailable
	}
	v, done := sg.Local()
	defer done()
	return system.Fits(v, node, speaks).Err("version")
}

// ApplyInitialVersion gives a new hub the cluster version that its config asks for. A hub is new until its first command,
// so it has no other node and no session that could lack the version.
func (sg *Group) ApplyInitialVersion(ctx context.Context) error {
	to := sg.cfg.InitialClusterVersion.Number
	if to <= feature.Oldest || !sg.isEmpty() {
		return nil
	}
	if err := sg.Sync(ctx); err != nil || !sg.isEmpty() { // the replica of a node that has just joined is empty too
		return err
	}
	_, err := sg.commit(ctx, system.Command{Wall: sg.Now(), Raise: to}.Encode())
	return err
}

// isEmpty reports whether this node's replica has no record.
func (sg *Group) isEmpty() bool {
	v, done := sg.Local()
	defer done()
	for range v.Scan(nil, nil) {
		return false
	}
	return true
}

// RaiseVersion raises the cluster version to at least to. Every hub node and every live session must support it, or
// they would diverge on newer commands; an Unsupported error names one that does not.
func (sg *Group) RaiseVersion(ctx context.Context, to uint32) error {
	if to <= sg.ClusterVersion() {
		return nil
	}
	if most := sg.cfg.Versions().Max; most < to { // a hub of one node has no members
		return ErrBehind(sg.cfg.Name, most, to)
	}
	if err := sg.sessionsSupport(ctx, to); err != nil {
		return err
	}
	_, err := sg.Change(ctx, raiseOp(to), system.Command{Raise: to})
	return err
}

func raiseOp(to uint32) string { return fmt.Sprint("raise the cluster version to ", to) }

// ErrBehind returns the error for a node that keeps the cluster version from being raised.
func ErrBehind(node string, most, to uint32) error {
	return &fabric.Error{
		Op: raiseOp(to), Code: fabric.Unsupported, Err: fmt.Errorf("%s supports cluster version %d at most: upgrade it", node, most),
	}
}

// MarkFor keeps the releases that lack a cluster version away from the data directory. A failure, as on a full disk, does
// not stop the node: those releases still find the version in the system group, and open no namespace.
func (sg *Group) MarkFor(version uint32) {
	if sg.markDir == nil {
		return
	}
	if err := sg.markDir(version); err != nil {
		sg.host.Log.Warn("cannot mark the data directory; will retry", "err", err)
	}
}
