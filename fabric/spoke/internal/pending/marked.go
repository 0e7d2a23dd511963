package pending

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/markers"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// Under durable=spoke, Sync returns from the journal if the hub has logged a dirty marker. Without a marker, Sync waits for the
// hub. A marker is cleared only when everything of its inode is published, and the node keeps W until then. Batches carry the
// changes.

// markerState returns what the current session knows of an inode's marker.
func (n *node) markerState(ino fabric.Ino) markers.State {
	return n.markers.State(&n.sess.Markers, ino)
}

// isMarked reports whether the hub certainly has a marker for an inode.
func (n *node) isMarked(ino fabric.Ino) bool { return n.markerState(ino) == markers.Logged }

// IsMarkable reports whether an inode is under W and its dirty data will be published rather than parked.
func (fs *Files) IsMarkable(ino fabric.Ino) bool {
	n := fs.names.Known(ino)
	if !n.IsWhole() || !fs.names.IsExclusive(ino) {
		return false
	}
	return n.File == nil || !n.File.PublishingWithoutW() && fs.WillBePublished(n.File)
}

// RequestMarker asks for a marker if an inode lacks one, and may have one. The hub must have the inode.
func (fs *Files) RequestMarker(ino fabric.Ino, hold time.Duration) {
	if fs.markerState(ino) == markers.Unknown && fs.markers.HasRoom() && fs.IsMarkable(ino) {
		fs.markers.Request(&fs.sess.Markers, ino, hold, fs.env.Now())
		fs.ops.Wake()
	}
}

// ClearMarker starts to clear an inode's marker if everything is published. It reports whether a reply about the marker is
// outstanding.
func (fs *Files) ClearMarker(ss *Session, ino fabric.Ino) (outstanding bool) {
	isPublished := !fs.Has(ino) && !fs.hasOps(ino) && !fs.markers.IsReplaying(ino)
	if !fs.markers.MayHave(ino) || ss != fs.sess || !isPublished {
		return false
	}
	if !fs.markers.IsChanging(&ss.Markers, ino) {
		fs.markers.Clear(&ss.Markers, ino)
		fs.ops.Wake()
	}
	return true
}

// ClearIdleMarkers is ClearMarker for all markers that have not been used for some time.
func (fs *Files) ClearIdleMarkers(ss *Session, idle time.Duration) (outstanding bool) {
	for _, ino := range fs.markers.Idle(&ss.Markers, fs.env.Now(), idle) {
		clearing := fs.ClearMarker(ss, ino)
		outstanding = outstanding || clearing
	}
	return outstanding
}

// Under durable=spoke, a change does not wait for the files that it follows. The node promises them to the hub instead. A
// promise and a publish of one file are never in flight together, or the hub could wait for a publish that it already has.

// MayPromise reports whether no publish of a file and no change of its marker is in flight. Without a marker, a publish that
// has lost its reply counts as in flight, because the hub would refuse a promise of the version before it.
func (fs *Files) MayPromise(ino fabric.Ino) bool {
	isVersionUnknown := fs.followed(ino).HasUnanswered() && !fs.markers.MayHave(ino)
	return !fs.IsPublishing(ino) && !isVersionUnknown && !fs.markers.IsChanging(&fs.sess.Markers, ino)
}

// IsPromising reports whether a promise of a file is in flight.
func (fs *Files) IsPromising(ino fabric.Ino) bool { return fs.promises[ino] > 0 }

func (fs *Files) promise(rule *order.Rule, v order.Version) namespace.Promise {
	f := fs.followed(v.Ino)
	return f.Promise(rule, v, fs.Standing(fs.sess, f))
}

// Promise returns the promises of those versions that are not published yet, which are in flight until FinishPromises.
func (fs *Files) Promise(rule *order.Rule, versions []order.Version) (promises []namespace.Promise) {
	for _, v := range versions {
		if fs.hubLacks(v) {
			promises = append(promises, fs.promise(rule, v))
		}
	}
	fs.beginPromises(fs.sess, promises)
	return promises
}

func (fs *Files) beginPromises(ss *Session, promises []namespace.Promise) {
	for _, p := range promises {
		fs.promises.Add(p.Ino, 1)
		fs.markers.BeginPromise(&ss.Markers, p.Ino, p.Hold, fs.env.Now(), fs.unloaded[p.Ino] != nil)
	}
}

// FinishPromises records the hub's answer.
func (fs *Files) FinishPromises(ss *Session, promises []namespace.Promise, accepted bool) {
	for _, p := range promises {
		fs.promises.Add(p.Ino, -1)
		fs.markers.FinishPromise(&ss.Markers, p.Ino, accepted)
	}
	fs.ops.Wake()
}
