// Package replica keeps a copy of a hub in a second bucket, from which a standby can take over.
//
// Each Raft group has a [Stream] there: a base, which is a backup of the group's state, and numbered segments of its log.
// The group's leader runs a [Shipper], and the standby a [Follower]. They talk only through the bucket, and the copy is
// complete whether or not a standby runs.
//
// Two rules keep it usable at every moment. A segment appears only after every object that it names. An object is deleted
// only after a segment has appeared that no longer needs it, and only if no promotion had begun by then.
//
// A hub also keeps such streams in its own bucket, for restores ([OwnLog]).
//
// The objects are described in docs/internals/formats/replica.md.
package replica

import (
	"context"
	"fmt"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/backup"
)

// System names the stream of the system group. A namespace's stream is named like the prefix of its packs.
const System = "system"

// Replica is the copy of one hub in a bucket.
type Replica struct {
	Stored storage.Bucket // possibly encrypted
	Plain  storage.Bucket // decrypted
	// Promotions is how many promotions led to that hub. Its successor has one more.
	Promotions uint64

	own bool // it is an OwnLog, whose buckets have nothing but its streams
}

// prefix begins the keys of the hub's streams. It lies among the backups, so that their data key encrypts it.
func (r Replica) prefix() string {
	if r.own {
		return ""
	}
	return fmt.Sprintf("%sstandby/%d/", backup.Prefix, r.Promotions)
}

// Stream returns a group's stream, which may be empty.
func (r Replica) Stream(name string) Stream {
	return Stream{prefixed{r.Plain, r.prefix() + name + "/"}}
}

// index has an object for each stream. It is written before anything else of a namespace, and deleted last.
func (r Replica) index() storage.Bucket { return prefixed{r.Plain, r.prefix() + "streams/"} }

// Streams returns the names of the streams that were begun.
func (r Replica) Streams(ctx context.Context) ([]string, error) { return keysOf(ctx, r.index(), "") }

// DeleteStreams deletes all but the packs, once the successor has a backup of its own.
func (r Replica) DeleteStreams(ctx context.Context) error {
	_, err := deleteAll(ctx, r.Stored, r.prefix())
	return err
}
