package restore

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/hub/state"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/backup"
)

// This file keeps a restore from reopening an S3 bucket or object. Their policies and ACLs are extended attributes
// (docs/internals/formats/s3-settings.md), whose changes are written to the hub's bucket like those in access.go.

const (
	settingXattrs  = "trusted.spokefs.s3."
	objectACLXattr = settingXattrs + "acl"

	settingChangeVersion = 1
	// closeTreeVersion is that of a record with CloseTree. Other records stay readable by earlier releases.
	closeTreeVersion = 2
	// removedSnapshotVersion is that of a record with SnapshotTaken.
	removedSnapshotVersion = 3
	// recordWorkers is how many records of one command are written at once.
	recordWorkers = 64
	// recordTime is how long a client waits for the record of its change.
	recordTime = 30 * time.Second
)

// settingChange is the record of one change (docs/internals/formats/backup.md).
type settingChange struct {
	Version   int         `json:"version"`
	At        fabric.Time `json:"at,string"`
	Namespace uint64      `json:"namespace,string"` // its ID
	Ino       fabric.Ino  `json:"inode,string"`
	Name      string      `json:"name"`
	Value     []byte      `json:"value,omitempty"` // none if the attribute is removed
	// CloseTree replaces Name and Value: all objects and buckets at and below the inode become private.
	CloseTree bool `json:"close_tree,omitempty"`
	// SnapshotTaken replaces them too: the snapshot of that time was removed, and portals no longer show the inode in it.
	SnapshotTaken fabric.Time `json:"snapshot_taken,string,omitempty"`
	Checksum      uint32      `json:"crc32,omitempty"`
}

// checksum covers the record without its checksum.
func (c settingChange) checksum() uint32 {
	c.Checksum = 0
	text, _ := json.Marshal(c) // strings and numbers cannot fail
	return crc32.ChecksumIEEE(text)
}

func (c settingChange) encode() []byte {
	switch {
	case c.SnapshotTaken != 0:
		c.Version = removedSnapshotVersion
	case c.CloseTree:
		c.Version = closeTreeVersion
	default:
		c.Version = settingChangeVersion
	}
	c.Checksum = c.checksum()
	text, _ := json.Marshal(c)
	return text
}

// settingChangeOf returns what a restore must repeat of an op. An object whose ACL has changed becomes private, since the
// backup may have other content than was shared.
func settingChangeOf(op namespace.Op, result *namespace.OpResult) (c settingChange, ok bool) {
	switch op := op.(type) {
	case *namespace.SetXattr:
		c = settingChange{Ino: op.Ino, Name: op.Name, Value: op.Value}
	case *namespace.RemoveXattr:
		c = settingChange{Ino: op.Ino, Name: op.Name}
	}
	if c.Name == objectACLXattr {
		c.Value = nil
	}
	named := result.Attr.Nlink > 0 // an upload gets its ACL before its name, and no earlier backup has that
	return c, result.Code == fabric.OK && named && strings.HasPrefix(c.Name, settingXattrs)
}

// RecordSettings writes a command's changes of settings to the bucket.
func (l *Log) RecordSettings(info namespace.Info, command *namespace.Command, result *namespace.Result) {
	var changes []settingChange
	for i, op := range command.Ops[:min(len(command.Ops), len(result.Ops))] {
		if c, ok := settingChangeOf(op, &result.Ops[i]); ok {
			changes = append(changes, c)
		}
		if drop, ok := op.(*namespace.DropSnapshot); ok && result.Ops[i].Code == fabric.OK {
			changes = append(changes, l.changesForRemovedSnapshot(info.Name, drop.Name)...)
		}
	}
	l.recordSettingChanges(info, command.Wall, changes)
}

// recordSettingChanges writes the changes of one command. They have the same time, so only the last change of each
// attribute is kept.
func (l *Log) recordSettingChanges(info namespace.Info, at fabric.Time, changes []settingChange) {
	if len(changes) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(l.Life, recordTime)
	defer cancel()
	bucket := l.recordsOf(info.Name)
	now := l.Host.Now()
	named, unordered := backup.NextTime(ctx, bucket, now)
	if named.Sub(now) > time.Second { // a clock was ahead, and so are the times in the earlier records
		at = fabric.Time(named.UnixNano())
	}
	var writers errgroup.Group
	writers.SetLimit(recordWorkers)
	for i, c := range changes {
		if slices.ContainsFunc(changes[i+1:], func(later settingChange) bool { return later.Ino == c.Ino && later.Name == c.Name }) {
			continue
		}
		c.At = at
		c.Namespace = info.ID
		writers.Go(func() error { return backup.RecordSettingChange(ctx, bucket, named, c.encode()) })
	}
	if err := notRecorded(errors.Join(unordered, writers.Wait())); err != nil {
		l.Host.Log.Error("cannot record a change of an S3 policy or ACL, or a snapshot's removal", "namespace", info.Name, "err", err)
	}
}

// settingChangesSince returns the changes that a backup begun at that time may lack, oldest first.
func settingChangesSince(ctx context.Context, b storage.Bucket, since time.Time) (all []settingChange, err error) {
	err = backup.SettingChangesSince(ctx, b, since, func(p []byte) error {
		var c settingChange
		switch err := json.Unmarshal(p, &c); {
		case err == nil && (c.Version < settingChangeVersion || c.Version > removedSnapshotVersion):
			return fmt.Errorf("this release cannot read a change of a setting of version %d: %w", c.Version, fabric.Unsupported)
		case err != nil || c.Checksum != c.checksum():
			return storage.ErrCorrupt
		}
		all = append(all, c)
		return nil
	})
	slices.SortStableFunc(all, func(a, b settingChange) int { return cmp.Compare(a.At, b.At) }) // keys have only milliseconds
	return all, err
}

// op returns the op that repeats the change.
func (c settingChange) op() namespace.Op {
	if c.Value == nil {
		return &namespace.RemoveXattr{Ino: c.Ino, Name: c.Name}
	}
	return &namespace.SetXattr{Ino: c.Ino, Name: c.Name, Value: c.Value}
}

// settingsOf returns the changes of single attributes that the restored state of the namespace with that ID needs.
func (a Changes) settingsOf(m *state.Machine, id uint64) (all []settingChange) {
	v, done := m.View()
	defer done()
	for _, c := range a.settings {
		switch {
		case c.Namespace != id || c.SnapshotTaken != 0:
		case c.CloseTree:
			all = append(all, changesToClose(v, c.Ino)...)
		default:
			all = append(all, c)
		}
	}
	return all
}

// ReplaySettings applies the changes of settings to the restored state of the namespace with that ID.
func (a Changes) ReplaySettings(m *state.Machine, id uint64, h host.Host) error {
	for _, c := range a.settingsOf(m, id) {
		log := h.Log.With("attribute", c.Name, "inode", c.Ino)
		switch code, err := c.replay(m, h); {
		case err != nil:
			return fmt.Errorf("repeat the change to %s: %w", c.Name, err)
		case code == fabric.OK:
			log.Info("repeated a change of an S3 policy or ACL that came after the backup")
		case code != fabric.Stale && code != fabric.NoXattr: // with those, the backup does not have what was changed
			log.Error("an S3 policy or ACL is as in the backup, although it was changed later; set it again", "err", code)
		}
	}
	return nil
}

// replay makes the change in a session of its own, since the state machine takes such ops only from sessions. If a node
// holds the inode for its unpublished writes, the session must have that node's name.
func (c settingChange) replay(m *state.Machine, h host.Host) (fabric.Code, error) {
	v, done := m.View()
	mark, _ := namespace.GetDirtyMark(v, c.Ino)
	done()
	now := fabric.Time(h.Now().UnixNano())
	open := &namespace.OpenSession{Node: cmp.Or(mark.Node, "(restore)")}
	copy(open.ID[:], h.RandomBytes("session", len(open.ID)))
	opened, err := datadir.ApplyOpOffline(m, now, namespace.Origin{}, open)
	if err != nil {
		return fabric.OK, err
	}
	_, refusal := datadir.ApplyOpOffline(m, now, namespace.Origin{Session: open.ID, Epoch: opened.Epoch, Seq: 1}, c.op())
	_, err = datadir.ApplyOpOffline(m, now, namespace.Origin{}, &namespace.ExpireSession{ID: open.ID, Epoch: opened.Epoch})
	return fabric.CodeOf(refusal), err
}
