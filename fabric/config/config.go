// Package config reads a node's TOML file: its keys, their defaults and their validation.
//
// Unknown keys are refused with their line, and sizes and durations need a unit. docs/reference/config.md is
// generated from the comments of the fields, so write them for operators.
package config

import "github.com/spokefs/spokefs/fabric"

// Config is one node's file: a hub, a spoke, or both.
type Config struct {
	// Hub configures a hub node.
	Hub *Hub `toml:"hub"`
	// Spoke configures a spoke node. In a hub's file it configures the spoke inside the hub's process.
	Spoke *Spoke `toml:"spoke"`
	// Log configures what the node writes to standard error.
	Log Log `toml:"log"`
	// Tracing sends OpenTelemetry traces of a sample of clients' requests to a collector.
	Tracing Tracing `toml:"tracing"`
}

// Hub configures a hub node.
type Hub struct {
	// Data is the directory for the metadata, the Raft logs and the certificate authority. Required.
	Data string `toml:"data" type:"path"`
	// Name is this node's name among the hub's nodes. Default "hub-1".
	Name string `toml:"name"`
	// Domain is the trust domain in certificates. Default "spokefs".
	Domain string `toml:"domain"`
	// Listen is the address on which this node accepts spokes. Default "127.0.0.1:7070".
	Listen string `toml:"listen" type:"address"`
	// Advertise is the address that spokes are told to dial. Default: `listen`. If that is a wildcard such as
	// 0.0.0.0, the host of `cluster` or else the machine's only address is used.
	Advertise string `toml:"advertise" type:"address"`
	// Cluster is the address at which the hub's other nodes reach this one, such as "10.0.0.1:7071". Required on
	// every node of a hub that has several.
	Cluster string `toml:"cluster" type:"address"`
	// ClusterAdvertise is the address that the hub's other nodes are told to dial. A host name is looked up at each
	// connection, which suits a node whose IP address changes, such as a pod. Default: the IP address and port of `cluster`.
	ClusterAdvertise string `toml:"cluster_advertise" type:"address"`
	// InitialClusterVersion is ignored, because a new hub starts at the newest cluster version. Earlier releases wrote it.
	InitialClusterVersion any `toml:"initial_cluster_version" type:"text or number"`
	// Absence is how long after its certificate has expired a spoke node may still renew it without a token.
	// Default 30d.
	Absence Duration `toml:"absence"`
	// Lease is how long a spoke may serve from its cache without hearing from the hub: 5s to 60s. Default 15s.
	Lease Duration `toml:"lease"`
	// Cache limits this node's disk cache of the bucket; "0B" turns it off. Default 10GiB, but off if the bucket
	// is a local directory and `cache_dirs` is empty.
	Cache *Size `toml:"cache"`
	// CacheDirs are the directories of the cache, one per disk. Default: inside `data`.
	CacheDirs []string `toml:"cache_dirs" type:"list of paths"`
	// CacheMinFree is the space that the cache leaves free on each disk. Default 5% of the disk, at most 1GiB.
	CacheMinFree Size `toml:"cache_min_free"`
	// StateCache is the memory in which each namespace caches blocks of its metadata and chunk index; at least 8MiB.
	// Default: all namespaces share an eighth of the machine's memory.
	StateCache Size `toml:"state_cache"`
	// Drain is how long a small file stays inline in the metadata before it moves to the bucket. Default 1h.
	Drain Duration `toml:"drain"`
	// Scrub is the period in which every pack is read and verified once. Default 30d.
	Scrub Duration `toml:"scrub"`
	// ScrubBudget is how much the scrub may read per minute and namespace. Default 1GiB.
	ScrubBudget Size `toml:"scrub_budget"`
	// Collect is the time between garbage collections. Default 24h.
	Collect Duration `toml:"collect"`
	// Orphan is how long unreferenced content stays in the bucket, where `spokefs undelete-pack` can recover it.
	// Default 24h.
	Orphan Duration `toml:"orphan"`
	// AccessAudit is how long the access audit of portals is kept in the bucket. Default 400d.
	AccessAudit Duration `toml:"access_audit"`
	// Bucket is where file content and metadata backups are stored. All nodes of a hub need the same bucket.
	Bucket Bucket `toml:"bucket"`
	// Link tunes the connections from spokes, for links of many Gbit/s.
	Link HubLink `toml:"link"`
	// Backup schedules the metadata backups in the bucket.
	Backup Backup `toml:"backup"`
	// Standby copies the hub to a bucket in another region, from which `spokefs hub standby` can take over. All nodes of
	// a hub need the same table.
	Standby Standby `toml:"standby"`
	// Encryption names the master keys that encrypt the bucket: 64 hexadecimal digits each, the current one first.
	// Whether a bucket is encrypted is decided at the hub's first start.
	Encryption Encryption `toml:"encryption"`
	// Sources says how to reach one bucket that is imported. Without an entry, the settings of `[hub.bucket]`
	// apply if it is in the same cloud. All nodes of a hub need the same entries.
	Sources []Source `toml:"source"`
	// ImportDirs lists the directories, such as the mount of a NAS, that can be imported with everything below them. All nodes
	// of a hub need the same absolute paths. Default: none.
	ImportDirs []string `toml:"import_dirs" type:"list of texts"`
	// Exports describes one place that exports write to. A directory needs an entry. A bucket without one is reached
	// like one that is imported. All nodes of a hub need the same entries.
	Exports []Export `toml:"export"`
	// Metrics serves the metrics and health checks of the hub node, and of the spoke in its process.
	Metrics Metrics `toml:"metrics"`
	// API serves the admin API over TLS, for `spokefs login` and other clients.
	API API `toml:"api"`

	// RecoveryKeyFile is where the node keeps the recovery key, and where a restore looks for it. Load puts it beside the config file.
	RecoveryKeyFile string `toml:"-"`
	// Speaks overrides the supported cluster versions, so that tests can stand in for other releases.
	Speaks fabric.Versions `toml:"-"`
}

// API configures a hub node's admin API.
type API struct {
	// Listen is the address on which the API is served over TLS, such as "0.0.0.0:7443". Default: it is not served.
	Listen string `toml:"listen" type:"address"`
	// CertFile is a PEM file with your own certificate and its chain. It is read again every 10s. Default: a
	// certificate from the hub's own authority, which `spokefs login` pins by its fingerprint.
	CertFile string `toml:"cert_file" type:"path"`
	// KeyFile is the PEM file with the key of `cert_file`, readable only by its owner.
	KeyFile string `toml:"key_file" type:"path"`
	// Names are further host names and addresses for the default certificate, such as that of a load balancer.
	Names []string `toml:"names" type:"list of texts"`
	// Session is how long a sign-in with a password or OIDC lasts: 1m to 30d. Default 12h.
	Session Duration `toml:"session"`
	// OIDC lets people sign in through an OpenID Connect provider.
	OIDC OIDC `toml:"oidc"`
}

// OIDC names an OpenID Connect provider.
type OIDC struct {
	// Issuer is the provider's URL, exactly as its tokens have it. It must be https, except on loopback.
	Issuer string `toml:"issuer"`
	// ClientID is the audience of ID tokens: a public client that may use the device flow. Required with `issuer`.
	ClientID string `toml:"client_id"`
	// ConsoleClientID is a separate client for the web console, which uses the authorization code flow. Default:
	// `client_id`.
	ConsoleClientID string `toml:"console_client_id"`
	// ConsoleSecretFile is a file with the secret of the console's client, readable only by its owner. It is read at each
	// sign-in. Default: the client is public.
	ConsoleSecretFile string `toml:"console_secret_file" type:"path"`
	// NameClaim is the claim that identifies a person, who must not be able to choose its value. Default "email",
	// which also needs `email_verified` or Entra ID's `xms_edov`.
	NameClaim string `toml:"name_claim"`
	// GroupsClaim is the claim that lists a person's groups. Default "groups".
	GroupsClaim string `toml:"groups_claim"`
	// Scopes are those that `spokefs login` and the console ask for. Default ["openid", "email"].
	Scopes []string `toml:"scopes" type:"list of texts"`
	// PublicSecret is the secret of `client_id`, for Google, whose device flow wants one. The hub gives it to anybody who
	// asks, so it must not be the secret of a confidential client.
	PublicSecret string `toml:"public_secret"`
}

// Bucket says where packs and backups are stored.
type Bucket struct {
	// Kind is "folder" (a local directory, the default), "s3", "gcs" (Google Cloud Storage) or "azure" (Azure Blob
	// Storage). Required if any of the keys for a store is set.
	Kind string `toml:"kind"`
	// Path is the directory of a "folder" bucket. Default: "bucket" inside `hub.data`.
	Path string `toml:"path" type:"path"`
	// Endpoint is the URL of the server; for Azure, that of the storage account. Default: the cloud's own.
	Endpoint string `toml:"endpoint"`
	// Bucket is the name of the bucket, or of the Azure container.
	Bucket string `toml:"bucket"`
	// Prefix is put before every key.
	Prefix string `toml:"prefix"`
	// Region is the S3 bucket's region. Default: `AWS_REGION` or the AWS profile, else "us-east-1". If the store
	// names another region, that one is used.
	Region string `toml:"region"`
	// Credentials is a file, readable only by its owner, with the access key, the secret and optionally a session
	// token: one per line, as `AWS_ACCESS_KEY_ID=...` lines, as an AWS credentials file or as the AWS console's CSV.
	// For Google it is a JSON credentials file, and for Azure a connection string, an account key or a SAS token. It can
	// be replaced at any time. Default: what the cloud's SDK finds, such as the machine's identity.
	Credentials string `toml:"credentials" type:"path"`
	// SSE asks for server-side encryption: "AES256", "aws:kms" or "aws:kms:dsse". Default: the bucket's setting.
	SSE string `toml:"sse"`
	// SSEKey is the ID of the KMS key for `sse`. Default: the store's default key.
	SSEKey string `toml:"sse_key"`
	// AllowOverwrites accepts a store that ignores If-None-Match on PUT. Two hubs that first start at the same
	// moment can then both claim the bucket.
	AllowOverwrites bool `toml:"allow_overwrites"`
	// Addressing says where requests to S3 name the bucket: "path" for HOST/BUCKET, or "virtual" for BUCKET.HOST.
	// Default "auto": an `endpoint` gets paths unless it refuses them.
	Addressing string `toml:"addressing"`
}

// Backup schedules metadata backups.
type Backup struct {
	// Every is the time between backups, at least 1m. A restore loses the changes since the last one. Default 1h.
	Every Duration `toml:"every"`
	// Keep is the number of backups to keep. Default 48.
	Keep int `toml:"keep"`
}

// Encryption says where the master keys are. If it is zero, the bucket is not encrypted.
type Encryption struct {
	// KeyFile is a file with the keys, readable only by its owner. It is read again at each use.
	KeyFile string `toml:"key_file" type:"path"`
	// KeyEnv is the name of an environment variable with the keys, instead of `key_file`.
	KeyEnv string `toml:"key_env"`
	// KMSKey is the ARN, ID or alias of a symmetric key in AWS KMS. Further ones, after commas, only decrypt, and so do
	// the keys of `key_file` or `key_env` beside it.
	KMSKey string `toml:"kms_key"`
}

// Source says how to reach a bucket that is imported.
type Source struct {
	// Bucket is the name of an S3 bucket, or else "gs://BUCKET" or "az://CONTAINER". Required.
	Bucket string `toml:"bucket"`
	// Endpoint is the URL of the server; for Azure, that of the storage account. Default: the cloud's own.
	Endpoint string `toml:"endpoint"`
	// Region is the bucket's region, with the same default as `hub.bucket.region`.
	Region string `toml:"region"`
	// Credentials is a file like `hub.bucket.credentials`. Default: what the cloud's SDK finds; if it finds nothing,
	// requests to S3 are not signed.
	Credentials string `toml:"credentials" type:"path"`
	// Anonymous sends unsigned requests, for a public bucket.
	Anonymous bool `toml:"anonymous"`
	// RequesterPays accepts the charges of a requester-pays bucket in S3.
	RequesterPays bool `toml:"requester_pays"`
	// Addressing is like `hub.bucket.addressing`.
	Addressing string `toml:"addressing"`
}

// Spoke configures a spoke node.
type Spoke struct {
	// Data is the directory for the cache, the journal and the certificate. Required.
	Data string `toml:"data" type:"path"`
	// Hub lists the addresses of the hub's nodes, separated by commas. Default: the address in the join token, and
	// later the addresses that the hub announces.
	Hub string `toml:"hub"`
	// Cache limits the chunk cache on disk, for all namespaces together; at least 64MiB. Default 10GiB.
	Cache Size `toml:"cache"`
	// CachePercent raises `cache` to that share of its disks' size, up to 4TiB. From 0 to 100. Default 0.
	CachePercent int `toml:"cache_percent"`
	// CacheDirs are the directories of the cache, one per disk. Default: inside `data`.
	CacheDirs []string `toml:"cache_dirs" type:"list of paths"`
	// CacheMinFree is the space that the cache leaves free on each disk. Default 5% of the disk, at most 1GiB.
	CacheMinFree Size `toml:"cache_min_free"`
	// CacheMinFreePercent raises `cache_min_free` to that share of each disk, from 0 to 90. Default 0.
	CacheMinFreePercent int `toml:"cache_min_free_percent"`
	// Splice sends cached data to NFS and S3 clients without copying it, and without checking it at each read. It
	// excludes `encrypt`. Default false.
	Splice bool `toml:"splice"`
	// Journal limits the writes that have not reached the hub, for all namespaces together; at least 16MiB.
	// Default 4GiB, which writes with `durable=spoke` may exceed while the disk has room, unless `copy_journal` is set.
	Journal Size `toml:"journal"`
	// Encrypt encrypts the cache and the journal with a key that the hub hands out at each start. Changing it keeps
	// unpublished writes and empties the cache. Not in a hub's file. Default: the disk stays as it is, at first in the clear.
	Encrypt *bool `toml:"encrypt"`
	// Memory is the memory that the spoke aims to stay within; at least 512MiB. Each namespace caches one inode
	// per 4KiB of it. Default: the machine's or container's memory, and one inode per 64KiB of that, between 262,144
	// (fewer below 1GiB) and 4,194,304.
	Memory Size `toml:"memory"`
	// Wan simulates a slow link to the hub, such as "40ms,200mbit". For trials only.
	Wan string `toml:"wan"`
	// Prefetch turns prefetching off if false, as `prefetch_mode = "off"` does. Default true.
	Prefetch *bool `toml:"prefetch"`
	// PrefetchMode is "off", "frugal", "balanced" (the default) or "eager". It applies to portals that set no
	// mode, except that "off" applies to all.
	PrefetchMode string `toml:"prefetch_mode"`
	// MountKeeper is the socket of a `spokefs spoke keep-mounts` process, with which mounts survive a restart or crash
	// of this node. It needs root. Not in a hub's file. Default: mounts end with the process.
	MountKeeper string `toml:"mount_keeper" type:"path"`
	// Link tunes the connections to the hub, for links of many Gbit/s.
	Link SpokeLink `toml:"link"`
	// Peer makes the nodes of a spoke share one cache, so that a chunk crosses the WAN once for all. Not in a hub's file.
	Peer Peer `toml:"peer"`
	// NFS configures the NFS server.
	NFS NFS `toml:"nfs"`
	// S3 configures the S3 server.
	S3 S3 `toml:"s3"`
	// SFTP configures the SFTP server.
	SFTP SFTP `toml:"sftp"`
	// FTP configures the server for FTP with TLS.
	FTP FTP `toml:"ftp"`
	// HTTP configures the server for the files API and WebDAV.
	HTTP HTTP `toml:"http"`
	// SMB configures the Samba server that the node runs.
	SMB SMB `toml:"smb"`
	// FUSE mounts a portal on this machine.
	FUSE []FUSEMount `toml:"fuse"`
	// Metrics serves the node's metrics and health checks.
	Metrics Metrics `toml:"metrics"`
	// Limits bounds this node's traffic with the hub. SIGHUP reloads it. Not in a hub's file.
	Limits Limits `toml:"limits"`

	// Speaks overrides the supported cluster versions, so that tests can stand in for other releases.
	Speaks fabric.Versions `toml:"-"`
}

// Peer configures a node's part in its site's cache.
type Peer struct {
	// Listen is the address for the spoke's other nodes, such as "10.0.0.5:7072". Default: the node shares nothing.
	Listen string `toml:"listen" type:"address"`
	// Advertise is the IP address and port that the other nodes dial. Default: `listen`. If that is a wildcard such as
	// 0.0.0.0, the machine's only address is used.
	Advertise string `toml:"advertise" type:"address"`
	// ClientOnly makes the node read from the site's cache without holding a share of it.
	ClientOnly bool `toml:"client_only"`
	// CopyJournal keeps a second copy of the journal at another node, for namespaces with a `durable=spoke` portal. That
	// node publishes it if this one is lost. While there is no copy, fsync waits for the hub.
	CopyJournal bool `toml:"copy_journal"`
}

// SpokeLink overrides how a spoke uses its link to the hub. By default it follows the measured rate and delay.
type SpokeLink struct {
	// Window is how many bytes one connection may have in flight, from 1MiB to 1GiB. Raise the kernel's socket buffers
	// and `hub.link.window` to match. Default 16MiB, of which 4MiB are expected to be usable.
	Window Size `toml:"window"`
	// MinConnections is the least number of connections for file content. Default 3.
	MinConnections int `toml:"min_connections"`
	// MaxConnections is the most that are opened when the measured rate and delay call for them, up to 256. Default 64.
	MaxConnections int `toml:"max_connections"`
	// InFlight limits the bytes that one namespace has on their way, for uploads and for read-ahead each; at least
	// 16MiB. Uploads are held in memory. Below the limit both follow the link. Default for uploads: an eighth of
	// `spoke.memory` or else of the machine's, up to 2GiB. For read-ahead: a quarter of that memory, up to 2GiB.
	InFlight Size `toml:"in_flight"`
	// CongestionControl is the TCP algorithm with which this node sends to the hub, such as "cubic". Default: "bbr" if the
	// kernel has it and the machine's own is "cubic" or "reno", and otherwise the machine's own.
	CongestionControl string `toml:"congestion_control"`
}

// HubLink overrides how a hub node uses its links to spokes.
type HubLink struct {
	// Window is how many bytes a spoke may have in flight on one connection, from 1MiB to 1GiB. Default 16MiB.
	Window Size `toml:"window"`
	// Uploads gives one spoke node 16MiB of `upload_memory` per namespace for each of so many uploads, up to 1024. Half as
	// many packs are written to the bucket at once. Default: a node has no limit of its own, and 6 packs are written per GiB of
	// the machine's memory, up to 256 or three quarters of the connections to the bucket.
	Uploads int `toml:"uploads"`
	// UploadMemory limits the uploads that this node holds in memory for all spokes together; at least 64MiB. Further
	// ones wait at their spokes. If set, each 128MiB lets a namespace write a pack at once, if that is more than `uploads` does.
	// Default: an eighth of the machine's memory, up to 2GiB, or 32MiB for each of `uploads` if that is more.
	UploadMemory Size `toml:"upload_memory"`
	// CongestionControl is the TCP algorithm with which this node sends to spokes. Default: chosen as for
	// `spoke.link.congestion_control`.
	CongestionControl string `toml:"congestion_control"`
}

// FUSEMount is one portal mounted on this machine.
type FUSEMount struct {
	// Portal is the portal to mount. Required.
	Portal string `toml:"portal"`
	// Dir is the mount point, which is created if it does not exist. Required.
	Dir string `toml:"dir" type:"path"`
	// NoOpen makes small files faster on a read-only portal. A file that is removed or replaced then stops being
	// readable at once, also for those who have it open.
	NoOpen bool `toml:"no_open"`
	// Passthrough is the disk space for copies of large files that the kernel reads directly; at
	// least 8MiB. It needs a read-only portal and excludes `no_open`. Default: off.
	Passthrough Size `toml:"passthrough"`
	// ReadOnly makes the kernel refuse all changes, and plan files. A snapshot of small files then gets `no_open` by itself.
	ReadOnly bool `toml:"read_only"`
	// Stream makes reads of files of 16MiB or more bypass the mount's page cache. It excludes `no_open` and `passthrough`.
	Stream bool `toml:"stream"`
}

// Metrics configures the endpoint for monitoring.
type Metrics struct {
	// Listen is the address for /metrics, /healthz and /readyz, in plain HTTP and without authentication. Default: off.
	Listen string `toml:"listen" type:"address"`
}

// Limits bounds a spoke node's traffic with its hub.
type Limits struct {
	// DownloadRate limits the traffic from the hub, such as "200mbit" or "25MB/s"; at least 1mbit. Default: no limit.
	DownloadRate Rate `toml:"download_rate" type:"rate"`
	// UploadRate limits the traffic to the hub likewise.
	UploadRate Rate `toml:"upload_rate" type:"rate"`
	// DailyEgress limits the bytes from the hub per UTC day; at least 1MiB. Prefetch stops at 80% of it, and reads of
	// data that is not cached fail at 100%. Default: no limit.
	DailyEgress Size `toml:"daily_egress"`
}

// Log configures a node's log.
type Log struct {
	// Level is the lowest level to log: "debug", "info", "warn" or "error". It overrides `--log-level`. SIGHUP reloads it.
	Level string `toml:"level"`
	// JSON writes each line as a JSON object, as `--log-json` does.
	JSON bool `toml:"json"`
	// Slow is the duration from which an operation is logged as slow; "0s" logs none. SIGHUP reloads it. Default 5s.
	Slow *Duration `toml:"slow"`
}

// Tracing configures traces.
type Tracing struct {
	// Endpoint is the URL of a collector that takes OTLP over HTTP, such as "http://127.0.0.1:4318". Default: no traces.
	Endpoint string `toml:"endpoint"`
	// Sample is the share of clients' requests that start a trace, from 0 to 1. Default 0.001.
	Sample *float64 `toml:"sample" type:"number"`
}
