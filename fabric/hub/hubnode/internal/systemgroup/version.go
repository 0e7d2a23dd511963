package systemgroup

import (
	"context"
	"fmt"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/feature"
	"github.com/spokefs/spokefs/fabric/system"
)

// ClusterVersion returns the cluster version according to this node's replica.
func (sg *Group) ClusterVersion() uint32 {
	v, done := sg.Local()
	defer done()
	return system.Level(v)
}

// Serves reports whether the cluster version is one at which this node may run namespaces.
func (sg *Group) Serves() bool { return sg.ClusterVersion() >= sg.cfg.Versions().Min }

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

// MemberVersions returns what this node announces as a member of the hub. That begins at the first version, because the node must
// be able to announce itself to a hub that it has yet to raise.
func MemberVersions(cfg *config.Hub) fabric.Versions {
	return fabric.Versions{Min: feature.First, Max: cfg.Versions().Max}
}

// EnsureVersion returns once Serves holds. It raises a stored hub only as far as that needs, so that the hub can still go back to
// the last release. Old sessions are no obstacle, because the leaders end them. An Unsupported error names an old hub node.
func (sg *Group) EnsureVersion(ctx context.Context) error {
	if err := sg.startNewHub(ctx); err != nil || sg.Serves() {
		return err
	}
	if err := sg.Sync(ctx); err != nil || sg.Serves() {
		return err
	}
	from, to := sg.ClusterVersion(), sg.cfg.Versions().Min
	if err := sg.MembersSupport(to); err != nil {
		return err
	}
	if err := sg.Raise(ctx, to); err != nil {
		return err
	}
	sg.host.Log.Info("raised the cluster version to the oldest at which this release serves", "from", from, "to", to)
	return nil
}

// startNewHub gives a new hub the newest cluster version. A hub is new until its first command, so it has no other node and no
// session that could lack the version.
func (sg *Group) startNewHub(ctx context.Context) error {
	if !sg.isEmpty() {
		return nil
	}
	if err := sg.Sync(ctx); err != nil || !sg.isEmpty() { // the replica of a node that has just joined is empty too
		return err
	}
	_, err := sg.commit(ctx, system.Command{Wall: sg.Now(), Raise: sg.cfg.Versions().Max}.Encode())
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

// MembersSupport returns Unsupported if, by this node's replica, a hub node lacks a cluster version.
func (sg *Group) MembersSupport(version uint32) error {
	v, done := sg.Local()
	defer done()
	for m := range system.Members(v) {
		if newest := m.Versions().Max; newest < version {
			return ErrBehind("hub node "+m.Name, newest)
		}
	}
	return nil
}

// Raise raises the cluster version to at least to. It fails if a hub node lacks that version. The caller checks the sessions.
func (sg *Group) Raise(ctx context.Context, to uint32) error {
	_, err := sg.Change(ctx, fmt.Sprint("raise the cluster version to ", to), system.Command{Raise: to})
	return err
}

// ErrBehind returns the Unsupported error for a node that keeps the cluster version from being raised.
func ErrBehind(node string, newest uint32) error { return behindError{node, newest} }

type behindError struct {
	node   string
	newest uint32
}

// Error implements error.
func (e behindError) Error() string {
	return fmt.Sprintf("%s supports cluster version %d at most: upgrade it", e.node, e.newest)
}

// Unwrap returns the code.
func (behindError) Unwrap() error { return fabric.Unsupported }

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
