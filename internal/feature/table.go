package feature

// The table, in the order of the versions. A released version gets no further rows. After a change, run 'make docs'.
var (
	Limits        = add(3, "[Grants](spokes.md#grants) that limit IDs, bytes and protocols")
	PortalOptions = add(4, "[Portals](portals.md) with a prefetch mode or privileged ports")
	Accounts      = add(5, "[Users, groups and API tokens](users.md), and [removing namespaces](portals.md#removing-a-namespace)")

	Protocols = add(6, "Portals and grants that name SMB, SFTP, FTP or HTTP; "+
		"a user's [SSH keys, SMB password and list of portals](users.md#access-to-files); "+
		"[S3 keys](../clients/s3-access.md#s3-keys) with a scope, and [bucket settings](../clients/s3-access.md); "+
		"[NFS locks](../clients/nfs.md#locks); [copies of journals](write-back.md#a-second-copy)")

	Governance = add(7, "[Tenants](tenants.md); [labels and residency rules](residency.md); "+
		"the [access audit](audit.md#the-access-audit); [encrypted spokes](encryption.md#encrypting-a-spokes-disk); "+
		"the [console's](console.md) egress price")

	Snapshots = add(8, "[A portal for a snapshot](snapshots.md#a-portal-for-a-snapshot)") // and snapshots have catalogues
	Teams     = add(8, "a portal's [umask](portals.md#a-teams-folder); [read-only users](users.md#access-to-files); "+
		"[S3 keys](../clients/s3-access.md#s3-keys) with an owner or a name")
	UploadQueue = add(8, "uploads that [wait their turn and go to all hub nodes](sizing.md#many-busy-nodes)",
		"uploads use all hub nodes, and wait their turn when the hub is busy")
	Planes = add(8, "better [compression of weights](link.md#model-weights)", // chunks may have the form storage.Planes
		"model weights are compressed better")
	Offers = add(8, "[writes fill a site's cache](site-cache.md#writes)",
		"the nodes of a site share what they write, instead of fetching it from the hub")
	Refetch = add(8, "") // a node fetches a chunk again if it does not match its digest

	Homes = add(9, "[Home directories](users.md#home-directories); the last use of [S3 keys](../clients/s3-access.md#s3-keys)",
		"the last use of each S3 key is recorded")
	DirectReads = add(9, "a grant's [direct reads](link.md#direct-reads)")

	Exports = add(10, "[Exports](export.md); "+
		"imports that [follow their source](import.md#following-the-source) or [read metadata](import.md#owners-modes-and-links)")
	Standby = add(10, "[a standby hub](standby.md)") // groups can be sealed, and nodes follow a promotion

	Delegations = add(11, "A portal's [delegations](../clients/nfs.md#delegations)")

	CachedLocks = add(12, "[Cached locks](../clients/fuse.md#far-from-the-hub)",
		"locks that nobody else wants need no round trip")
	EarlyPublishes   = add(12, "a quicker `fsync` of new files") // a file is published in the command that creates it
	DirectoryImports = add(12, "[imports of directories](import-directory.md); "+
		"a read [refreshes an imported file](import.md#when-the-source-changes) that has changed",
		"a read refreshes an imported file that has changed at its source")
	ParkedPaths = add(12, "the paths of [parked names](write-back.md#parked-files)")
	SiteClients = add(12, "NFS locks that [move between nodes](nfs-site.md)",
		"NFS clients keep their locks when they move between the nodes of a spoke")

	Bulk      = add(13, "Less CPU time for large files") // content travels on the bulk protocol
	DataFiles = add(13, "fewer disk writes for them")    // journals keep large writes in files of their own
	Pulses    = add(13, "35,000 fewer requests a day for each namespace with an [idle standby](standby.md#what-it-costs)")
	// WriteOrder makes a writer's changes follow the files that it has closed, and other sites learn sizes from the writer.
	WriteOrder = add(13, "[checkpoints that survive the loss of their node](../consistency.md#four-promises); "+
		"a `stat` that [does not wait for an upload](../consistency.md#sizes)",
		"a lost node cannot cost a job its last checkpoint", "ls -l does not wait for another site's upload")
	ImportMerge = add(13, "imports that [keep migrated content and your changes](import.md#when-the-source-changes), "+
		"exclude objects and can be finished",
		"imports keep snapshots, migrated content and users' changes when the source changes")

	// WriterQueues lets one writer's deferred ops overtake another's, and the node decide what is lost with a conflict.
	WriterQueues = add(14, "[Writers that neither wait for each other nor lose anything together](write-back.md#when-a-change-is-safe)",
		"one user's upload does not hold up another's changes", "a reader at another site takes nothing from a job during an outage")
	EndPins         = add(14, "a file that is removed during its upload [leaves garbage at once](bucket.md#garbage)")
	SpokeRemoval    = add(14, "[removing a spoke](spokes.md#revoking-a-spoke)")
	ClockCorrection = add(14, "a namespace's time [follows a corrected clock](runbook.md#spokefsclockwrong)",
		"a clock that was ahead once does not leave file times in the future")
	SavedQuotas = add(14, "a restore [brings quotas back](snapshots.md#getting-files-back)", "a restored directory gets its quota back")
	Deltas      = add(14, "[only the changed weights cross the link](link.md#versions-of-a-model)",
		"only the changed weights of a model cross the link")
	MovedImports = add(14, "`import --finish` [follows a renamed directory](import.md#migrating-away-from-the-source)")
)
