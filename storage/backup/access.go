package backup

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/storage"
)

const (
	accessPrefix = Prefix + "access/"
	// maxAccessChange bounds a record, in bytes.
	maxAccessChange = 64 << 10
)

// RecordAccessChange stores a change to who may access what that took effect before now, so that restoring an
// earlier backup does not undo it. The caller defines the content.
func RecordAccessChange(ctx context.Context, b storage.Bucket, now time.Time, change []byte) error {
	return putRecord(ctx, b, accessPrefix, now, change)
}

// AccessChangesSince returns the changes that a backup begun at that time may lack, oldest first.
func AccessChangesSince(ctx context.Context, b storage.Bucket, since time.Time) (all [][]byte, err error) {
	err = readRecords(ctx, b, accessPrefix, since, maxAccessChange, func(p []byte) error {
		all = append(all, p)
		return nil
	})
	return all, err
}

const (
	settingsPrefix = Prefix + "settings/"
	// maxSettingChange bounds a record, in bytes.
	maxSettingChange = 128 << 10
)

// RecordSettingChange is RecordAccessChange for a setting that is stored in a namespace.
func RecordSettingChange(ctx context.Context, b storage.Bucket, now time.Time, change []byte) error {
	return putRecord(ctx, b, settingsPrefix, now, change)
}

// SettingChangesSince calls use with the changes of settings that a backup begun at that time may lack.
func SettingChangesSince(ctx context.Context, b storage.Bucket, since time.Time, use func(change []byte) error) error {
	return readRecords(ctx, b, settingsPrefix, since, maxSettingChange, use)
}
