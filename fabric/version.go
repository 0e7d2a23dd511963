package fabric

import (
	"fmt"

	"github.com/spokefs/spokefs/internal/feature"
)

// The cluster versions up to 13, which determine what nodes send to each other and write to logs. Later ones have no
// constant: docs/operate/upgrades.md lists all, and Spoken returns the newest.
const (
	VersionBase          = 2 // the oldest version, which every release supports
	VersionLimits        = 3 // access grants can limit IDs, bytes and protocols
	VersionPortalOptions = 4 // portals have a prefetch mode, and may require privileged ports
	VersionAccounts      = 5 // the hub has users, groups and API tokens, and can remove namespaces
	VersionProtocols     = 6 // users sign in to SMB, SFTP, FTP and HTTP, and S3 keys have scopes
	VersionGovernance    = 7 // tenants, residency rules, access audits and encrypted spokes
	VersionTeams         = 8 // portals have a umask, users can be read-only, and S3 keys have names and owners
	VersionUploadQueue   = 8 // uploads wait their turn for a hub node's memory, and go to all hub nodes
	VersionPlanes        = 8 // chunks may have the form storage.Planes
	VersionRefetch       = 8 // nodes that support it fetch a chunk again if it does not match its digest
	VersionOffers        = 8 // nodes offer what they write to their site's cache
	VersionSnapshots     = 8 // portals can show a snapshot, and snapshots have catalogues

	VersionHomes       = 9 // users can have a home directory, and S3 keys have a time of last use
	VersionDirectReads = 9 // access grants can let a spoke read the bucket with signed URLs

	VersionExports = 10 // namespaces have exports, and imports can have a schedule and read metadata
	VersionStandby = 10 // groups can be sealed, and nodes follow a standby's promotion

	VersionDelegations = 11 // portals can let NFS 4 clients have delegations of live files

	VersionEarlyPublishes = 12 // a file can be published in the command that creates it
	VersionCachedLocks    = 12 // a node can grant flock and fcntl locks by itself

	VersionDirectoryImports = 12 // directories can be imported, and a read refreshes an imported file that has changed
	VersionParkedPaths      = 12 // the hub records the paths of the names that it parks
	VersionSiteClients      = 12 // NFS 4 clients keep their locks and removed files when they move between a spoke's nodes

	VersionImportMerge = 13 // imports keep migrated content and users' changes, can exclude keys, and can be ended

	VersionBulk      = 13 // content travels on the bulk protocol
	VersionDataFiles = 13 // journals keep large writes in files of their own

	VersionPulses = 13 // a standby learns from one object per hub node that the groups are idle

	VersionWriteOrder = 13 // a writer's changes follow the files that it has closed, and other sites learn sizes from the writer
)

// Versions is the range of cluster versions from Min to Max.
type Versions struct{ Min, Max uint32 }

// Spoken returns the cluster versions that this program supports: its own and all released ones.
func Spoken() Versions { return Versions{feature.Oldest, feature.Newest()} }

// Has reports whether version is among them.
func (v Versions) Has(version uint32) bool { return v.Min <= version && version <= v.Max }

// String returns the range as text.
func (v Versions) String() string { return fmt.Sprintf("versions %d to %d", v.Min, v.Max) }
