// Package feature has the cluster versions. The cluster version determines what nodes send to each other and what they
// store. A release serves at two of them, Floor and Newest, so that it works beside its predecessor.
//
// Whatever the predecessor could not read or apply is a row of the table, and waits until Has reports it.
package feature

const (
	// First is the version of a stored hub that has never been raised.
	First = 2
	// Floor is the oldest version at which this release serves. A hub that was stored at a lower one raises itself first.
	Floor = 14
	// Newest is the version of a new hub.
	Newest = 15
)

// Feature is a row of the table: the first cluster version that has something.
type Feature uint32

// Neighbours orders a change after the files that its user has closed nearby at other nodes: the op Nearby, and polls.
const Neighbours Feature = 15

// Dropped lets a node ask whether a command has ended with its session, so that it can send the change again: the op WasDropped.
const Dropped Feature = 15

// SnapshotAccess is the op TrackAccess, and the records of withdrawn access that a namespace keeps from then on.
const SnapshotAccess Feature = 15

// BoundAccess ends the access of keys and users with its portal, and limits users to the namespaces of their roles.
const BoundAccess Feature = 15

// SealedSecrets keeps the authority's key, S3 secrets and the hashes of passwords from those who can read the bucket.
const SealedSecrets Feature = 15

// BulkCopies lets a restore create many files with one command: the op CopyFile.
const BulkCopies Feature = 15

// DirectWrites is the grant's option of that name, and packs whose keys name a spoke.
const DirectWrites Feature = 15

// Followers lets a reader ask a file's writer to publish and keep W. A node of release 0.6.0 could take that for a second recall.
const Followers Feature = 15

// Has reports whether a cluster version has f.
func Has(version uint32, f Feature) bool { return version >= uint32(f) }
