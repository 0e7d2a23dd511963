package spokenode

import (
	"context"
	"encoding/json"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/internal/notice"
)

// SnapshotTimes returns when the snapshots of a namespace were taken, by name.
func (r *Remote) SnapshotTimes(ctx context.Context, ns string) (times map[string]fabric.Time, err error) {
	reply, err := r.client.SnapshotTimes(ctx, ns)
	if err == nil {
		err = json.Unmarshal(reply, &times)
	}
	return times, err
}

// SnapshotRoots returns the directories of a namespace's snapshots, oldest first.
func (r *Remote) SnapshotRoots(ctx context.Context, ns string) (roots []fsutil.KnownSnapshot, err error) {
	reply, err := r.client.SnapshotRoots(ctx, ns)
	if err == nil {
		err = json.Unmarshal(reply, &roots)
	}
	return roots, err
}

// RestoreQuota gives the directory at a path the quota that a directory of a snapshot had. It returns NotExist if the snapshot
// has not saved one, and Denied if the spoke's grant excludes root.
func (r *Remote) RestoreQuota(ctx context.Context, ns, path string, from fabric.Ino) error {
	request, err := json.Marshal(map[string]any{"Namespace": ns, "Path": []byte(path), "From": from})
	if err != nil {
		return err
	}
	return r.client.RestoreQuota(ctx, ns, request)
}

// TakeUndoSnapshot takes the snapshot that precedes a restore, and passes on the hub's warnings. It returns Unsupported for a hub
// of release 0.6.0.
func (r *Remote) TakeUndoSnapshot(ctx context.Context, ns, name string) error {
	request, err := json.Marshal(map[string]any{"Namespace": ns, "Name": name})
	if err != nil {
		return err
	}
	reply, err := r.client.TakeUndoSnapshot(ctx, ns, request)
	var warnings []string
	if err == nil {
		err = json.Unmarshal(reply, &warnings)
	}
	notice.Send(ctx, warnings...)
	return err
}

// RecordKeyUses tells the hub when S3 keys were last used. The report is JSON (docs/internals/protocols/wire.md).
func (r *Remote) RecordKeyUses(ctx context.Context, report []byte) error {
	return r.client.RecordKeyUses(ctx, report)
}
