package s3

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
)

// S3 cannot delete a version that is in a snapshot, so tools cannot empty a bucket that shows any. See "Versions" in docs/clients/s3.md.

// versionsTag is the tag with which a bucket asks for snapshots as its versions.
const versionsTag = "spokefs-versions"

// shownSnapshots says which snapshots are versions. It is the value of versionsTag.
type shownSnapshots string

const (
	showAll    shownSnapshots = "all"
	showManual shownSnapshots = "manual"
	showNone   shownSnapshots = "none"
)

func (s shownSnapshots) includes(name string) bool {
	return s == showAll || s == showManual && !fabric.IsAutomaticSnapshot(name)
}

func (s shownSnapshots) isValid() bool { return s == showAll || s == showManual || s == showNone }

// shownSnapshots returns what the bucket has asked for. The operator's snapshots belong to the operator's buckets, and must not
// keep a client from removing its own.
func (v *view) shownSnapshots(ctx context.Context) (shownSnapshots, error) {
	var tags map[string]string
	if _, err := v.load(ctx, v.Root(), tagsXattr, &tags); err != nil || shownSnapshots(tags[versionsTag]).isValid() {
		return shownSnapshots(tags[versionsTag]), err
	}
	if creator, err := v.creator(ctx); err != nil || creator != "" {
		return showNone, err
	}
	return showManual, nil
}
