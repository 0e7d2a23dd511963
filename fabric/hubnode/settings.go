package hubnode

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/state"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/backup"
)

// This file keeps a restore from reopening an S3 bucket or object. Their policies and ACLs are extended attributes
// (docs/formats/s3-settings.md), whose changes are written to the hub's bucket like those in access.go.

const (
	settingXattrs  = "trusted.spokefs.s3."
	objectACLXattr = settingXattrs + "acl"

	settingChangeVersion = 1
	// recordTime is how long a client waits for the record of its change.
	recordTime = 30 * time.Second
)

// settingChange is the record of one change (docs/formats/backup.md).
type settingChange struct {
	Version   int         `json:"version"`
	At        fabric.Time `json:"at,string"`
	Namespace uint64      `json:"namespace,string"` // its ID
	Ino       fabric.Ino  `json:"inode,string"`
	Name      string      `json:"name"`
	Value     []byte      `json:"value,omitempty"` // none if the attribute is removed
	Checksum  uint32      `json:"crc32,omitempty"`
}

// checksum covers the record without its checksum.
func (c settingChange) checksum() uint32 {
	c.Checksum = 0
	text, _ := json.Marshal(c) // strings and numbers cannot fail
	return crc32.ChecksumIEEE(text)
}

func (c settingChange) encode() []byte {
	c.Version = settingChangeVersion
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

// recordSettings writes a command's changes of settings to the bucket.
func (h *Hub) recordSettings(info namespace.Info, command *namespace.Command, result *namespace.Result) {
	for i, op := range command.Ops[:min(len(command.Ops), len(result.Ops))] {
		c, ok := settingChangeOf(op, &result.Ops[i])
		if !ok {
			continue
		}
		c.At, c.Namespace = command.Wall, info.ID
		ctx, cancel := context.WithTimeout(h.ctx, recordTime)
		err := notRecorded(backup.RecordSettingChange(ctx, h.bucket, h.deps.Now(), c.encode()))
		if cancel(); err != nil {
			h.slog.Error("cannot record a change of an S3 policy or ACL", "namespace", info.Name, "attribute", c.Name, "err", err)
		}
	}
}

// settingChangesSince returns the changes that a backup begun at that time may lack, oldest first.
func settingChangesSince(ctx context.Context, b storage.Bucket, since time.Time) (all []settingChange, err error) {
	err = backup.SettingChangesSince(ctx, b, since, func(p []byte) error {
		var c settingChange
		switch err := json.Unmarshal(p, &c); {
		case err == nil && c.Version != settingChangeVersion:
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

// replaySettings applies the changes of settings to the restored state of the namespace with that ID.
func (a accessChanges) replaySettings(m *state.Machine, id uint64, h host.Host) error {
	for _, c := range a.settings {
		if c.Namespace != id {
			continue
		}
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
	opened, err := applyOpOffline(m, now, namespace.Origin{}, open)
	if err != nil {
		return fabric.OK, err
	}
	_, refusal := applyOpOffline(m, now, namespace.Origin{Session: open.ID, Epoch: opened.Epoch, Seq: 1}, c.op())
	_, err = applyOpOffline(m, now, namespace.Origin{}, &namespace.ExpireSession{ID: open.ID, Epoch: opened.Epoch})
	return fabric.CodeOf(refusal), err
}
