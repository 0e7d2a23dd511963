package bench

// The names of the benchmarks, as they appear in the output and in docs/benchmarks/reads-and-writes.md.
const (
	cachedRead       = "cached-read"
	warmFUSERead     = "warm-fuse-read"
	warmNFSRead      = "warm-nfs-read"
	warmSmallFiles   = "warm-small-files"
	hotSmallFiles    = "hot-small-files"
	readLatency      = "read-latency"
	warmS3Read       = "warm-s3-read"
	firstCopy        = "first-copy"
	editedCopy       = "edited-copy"
	coldFirstByte    = "cold-first-byte"
	createRate       = "create-rate"
	remoteUnpack     = "remote-unpack"
	nfsUnpack        = "nfs-unpack"
	leaderFailover   = "leader-failover"
	lostFsyncs       = "lost-fsyncs"
	bucketRequests   = "bucket-requests"
	remoteSmallFiles = "remote-small-files"
	checkpointWrite  = "checkpoint-write"
	weightsWrite     = "weights-write"
	journalOverflow  = "journal-overflow"
	longLink         = "long-link"
	smallFileLoad    = "small-file-load"
	cloudBucket      = "cloud-bucket"
	treeCopy         = "tree-copy"
	spokeMemory      = "spoke-memory"
)

// reportOrder lists every benchmark in the order in which a report shows them.
var reportOrder = []string{
	cachedRead, warmFUSERead, warmNFSRead, warmSmallFiles, hotSmallFiles, warmS3Read, readLatency,
	firstCopy, editedCopy, coldFirstByte,
	checkpointWrite, cloudBucket, weightsWrite, journalOverflow, longLink, smallFileLoad, treeCopy,
	createRate, remoteUnpack, nfsUnpack, leaderFailover, lostFsyncs,
	bucketRequests, remoteSmallFiles, spokeMemory,
}
