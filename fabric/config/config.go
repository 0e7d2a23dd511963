package node

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/pelletier/go-toml/v2"
	"github.com/spokefs/spokefs/prefetch"
)

// Size is a number of bytes, written with its unit: "512MiB", "10GB", "4096B".
type Size struct{ Bytes int64 }

var units = []struct {
	name  string
	bytes int64
}{
	{"TiB", 1 << 40}, {"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10},
	{"TB", 1e12}, {"GB", 1e9}, {"MB", 1e6}, {"kB", 1e3}, {"B", 1},
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *Size) UnmarshalText(p []byte) error {
	for _, u := range units {
		digits, ok := strings.CutSuffix(string(p), u.name)
		if !ok {
			continue
		}
		n, err := strconv.ParseInt(strings.TrimSpace(digits), 10, 64)
		if err != nil || n < 0 || n > (1<<62)/u.bytes {
			return fmt.Errorf("%q is not a size", p)
		}
		s.Bytes = n * u.bytes
		return nil
	}
	return fmt.Errorf("%q is a size without a unit, such as \"512MiB\"", p)
}

// Duration is a time span, written with its unit: "15s", "40ms".
type Duration struct{ time.Duration }

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Duration) UnmarshalText(p []byte) (err error) {
	if d.Duration, err = time.ParseDuration(string(p)); err != nil || d.Duration < 0 {
		return fmt.Errorf("%q is not a time span, such as \"15s\"", p)
	}
	return nil
}

// Config is one node's file: a hub, a spoke, or both.
type Config struct {
	Hub   *HubConfig   `toml:"hub"`
	Spoke *SpokeConfig `toml:"spoke"`
}

// HubConfig configures a hub node.
type HubConfig struct {
	release
	// Name of this node among the hub's. Default "hub-1".
	Name string `toml:"name"`
	// Domain is the trust domain in certificates. Default "spokefs".
	Domain string `toml:"domain"`
	// Data is the folder of state, Raft log and certificates. Needed; one process at a time.
	Data string `toml:"data"`
	// Listen is where spokes reach this node. Default "127.0.0.1:7070": opening it to others is a
	// decision.
	Listen string `toml:"listen"`
	// Advertise is where spokes are told to reach this node. Default Listen.
	Advertise string `toml:"advertise"`
	// Cluster is where the hub's other nodes reach this one, "10.0.0.1:7071"; they all need it. Empty:
	// the hub has one node.
	Cluster string `toml:"cluster"`
	// Absence is for how long after its certificate has expired a spoke node gets the next one without a token.
	// Default 720h.
	Absence Duration `toml:"absence"`
	// Lease is L: how long a spoke may serve what it holds without an answer; 5s to 60s. Default 15s.
	Lease  Duration     `toml:"lease"`
	Bucket BucketConfig `toml:"bucket"`
	// Cache bounds this node's disk cache of the bucket; "0B" switches it off. Default 10GiB, but off if
	// the bucket is a local directory and CacheDirs is empty.
	Cache *Size `toml:"cache"`
	// CacheDirs are directories for the cache, one per disk. Default: the cache is in Data.
	CacheDirs []string `toml:"cache_dirs"`
	// CacheMinFree is the free space that the cache leaves on each disk. Default 5 % of the disk, at most 1GiB.
	CacheMinFree Size `toml:"cache_min_free"`
	// Sources are buckets to import from that are not reached like Bucket. All nodes need the same.
	Sources []SourceConfig `toml:"source"`
	// Drain is how long a small file rests in the metadata before it moves into the bucket. Default 1h.
	Drain Duration `toml:"drain"`
	// Scrub is the time in which every pack is read and verified. Default 720h.
	Scrub Duration `toml:"scrub"`
	// ScrubBudget is how much that may read in a minute, per namespace. Default 1GiB.
	ScrubBudget Size `toml:"scrub_budget"`
	// Collect is the time between collections of garbage. Default 24h.
	Collect Duration `toml:"collect"`
	// Orphan is how long content that nothing names stays in the bucket, where undelete-pack can take it
	// back. Default 24h.
	Orphan Duration     `toml:"orphan"`
	Backup BackupConfig `toml:"backup"`
	// Encryption of all that is in the bucket. Default: none.
	Encryption EncryptionConfig `toml:"encryption"`
}

// BackupConfig says how often the metadata is saved to the bucket: what was changed since is lost with
// the hub's disks.
type BackupConfig struct {
	// Every is the time between backups. Default 1h; at least 1m.
	Every Duration `toml:"every"`
	// Keep is how many are kept. Default 48.
	Keep int `toml:"keep"`
}

// BucketConfig says where packs are kept.
type BucketConfig struct {
	// Kind is "folder" (default) or "s3".
	Kind string `toml:"kind"`
	// Path of a folder bucket. Default "bucket" in Data.
	Path string `toml:"path"`
	// Endpoint is the S3 server's URL; empty: AWS.
	Endpoint string `toml:"endpoint"`
	// Bucket is the S3 bucket's name.
	Bucket string `toml:"bucket"`
	// Prefix is put before every key.
	Prefix string `toml:"prefix"`
	// Region defaults to "us-east-1".
	Region string `toml:"region"`
	// Credentials is a file with the access key on its first line, the secret on its second and maybe a
	// session token on its third, readable by its owner alone. It is read for each request, so it can be
	// replaced at any time. Empty: the environment, as the AWS SDK has it.
	Credentials string `toml:"credentials"`
	// SSE asks the store to encrypt: "AES256", "aws:kms" or "aws:kms:dsse". Empty: as the bucket is set.
	SSE string `toml:"sse"`
	// SSEKey is the id of the store's KMS key. Empty: its default.
	SSEKey string `toml:"sse_key"`
	// AllowOverwrites accepts a store that ignores If-None-Match on PUT, where two hubs that first start at the
	// same moment can both claim the bucket.
	AllowOverwrites bool `toml:"allow_overwrites"`
}

// SpokeConfig configures a spoke node.
type SpokeConfig struct {
	release
	// Data is the folder of cache, journal and certificate. Needed; one process at a time.
	Data string `toml:"data"`
	// Hub is where to reach the hub: its nodes' addresses, with a comma between them. Empty: what the
	// join token said, and what the hub says since.
	Hub string `toml:"hub"`
	// Cache bounds the chunk cache on disk, for all namespaces together. Default 10GiB.
	Cache Size `toml:"cache"`
	// CacheDirs are directories for the cache, one per disk. Default: the cache is in Data.
	CacheDirs []string `toml:"cache_dirs"`
	// CacheMinFree is the free space that the cache leaves on each disk. Default 5 % of the disk, at most 1GiB.
	CacheMinFree Size `toml:"cache_min_free"`
	// Journal bounds the writes not yet at the hub, for all namespaces together. Default 4GiB.
	Journal Size `toml:"journal"`
	// Memory is what a spoke's process aims to stay within; 512MiB at the least. It keeps an inode per 4 KiB
	// of it for each namespace, and the Go runtime collects and gives back memory as it comes near. Beside a
	// hub it bounds the inodes alone. Default: no limit, and 262,144 inodes.
	Memory Size `toml:"memory"`
	// Wan shapes the link to the hub, as "40ms,200mbit"; empty: as it is. For trying things out.
	Wan string `toml:"wan"`
	// Prefetch set to false is the same as PrefetchMode "off". Default true.
	Prefetch *bool `toml:"prefetch"`
	// PrefetchMode is "off", "frugal", "balanced" (the default) or "eager". It applies to portals that name no
	// mode, except that "off" applies to all.
	PrefetchMode string      `toml:"prefetch_mode"`
	NFS          NFSConfig   `toml:"nfs"`
	S3           S3Config    `toml:"s3"`
	FUSE         []FUSEMount `toml:"fuse"`
}

// NFSConfig configures the NFS front end.
type NFSConfig struct {
	// Listen serves NFS and MOUNT; empty: not.
	Listen string `toml:"listen"`
	// Portmap serves the port mapper, TCP and UDP; empty: not. Clients without port options need
	// it on port 111.
	Portmap string `toml:"portmap"`
}

// S3Config configures the S3 front end.
type S3Config struct {
	// Listen serves S3; empty: not.
	Listen string `toml:"listen"`
	// Region that clients sign for. Default "us-east-1".
	Region string `toml:"region"`
	// BucketsIn names a namespace in which S3 clients may create buckets: folders of its root, each
	// with a portal of its own. At a hub alone; empty: buckets are made by the operator.
	BucketsIn string `toml:"buckets_in"`
}

// FUSEMount is one portal mounted on this machine.
type FUSEMount struct {
	Portal string `toml:"portal"`
	Dir    string `toml:"dir"`
}

// Load reads a file. An error names the file, and the line where there is one.
func Load(path string) (Config, error) {
	p, err := os.ReadFile(path)
	if err != nil {
		return Config{}, err
	}
	return Parse(path, p)
}

// Parse is Load of bytes; name is for errors.
func Parse(name string, p []byte) (Config, error) {
	var c Config
	err := toml.NewDecoder(bytes.NewReader(p)).DisallowUnknownFields().Decode(&c)
	var strict *toml.StrictMissingError
	var bad *toml.DecodeError
	switch {
	case errors.As(err, &strict):
		var errs []error
		for _, e := range strict.Errors {
			row, _ := e.Position()
			errs = append(errs, fmt.Errorf("%s:%d: unknown key %q", name, row, strings.Join(e.Key(), ".")))
		}
		return c, errors.Join(errs...)
	case errors.As(err, &bad):
		row, col := bad.Position()
		return c, fmt.Errorf("%s:%d:%d: %s", name, row, col, strings.TrimPrefix(bad.Error(), "toml: "))
	case err != nil:
		return c, fmt.Errorf("%s:%d: %w", name, lineOf(p, err), err)
	}
	if c.Hub != nil {
		c.Hub.defaults()
		err = errors.Join(err, c.Hub.validate())
	}
	if c.Spoke != nil {
		c.Spoke.defaults()
		err = errors.Join(err, c.Spoke.validate())
	}
	if err != nil {
		return c, fmt.Errorf("%s: %w", name, err)
	}
	return c, nil
}

// lineOf finds the line of an error that go-toml gives without a position, as it does where a
// number stands for a text: the first line with which the file fails in the same words.
func lineOf(p []byte, err error) int {
	line := 0
	for i := 0; i < len(p); i++ {
		if p[i] != '\n' {
			continue
		}
		line++
		var c Config
		if e := toml.Unmarshal(p[:i], &c); e != nil && e.Error() == err.Error() {
			return line
		}
	}
	return line + 1
}

func orDefault(s *string, d string) {
	if *s == "" {
		*s = d
	}
}

// WithDefaults fills c's zero fields and returns it.
func (c *HubConfig) WithDefaults() *HubConfig {
	c.defaults()
	return c
}

func (c *HubConfig) defaults() {
	orDefault(&c.Name, "hub-1")
	orDefault(&c.Domain, "spokefs")
	orDefault(&c.Listen, "127.0.0.1:7070")
	if b := &c.Bucket; b.Endpoint+b.Bucket+b.Prefix+b.Credentials == "" { // else validate asks for it
		orDefault(&b.Kind, "folder")
	}
	orDefault(&c.Bucket.Region, "us-east-1")
	orDefault(&c.Bucket.Path, filepath.Join(c.Data, "bucket"))
	if c.Lease.Duration == 0 {
		c.Lease.Duration = 15 * time.Second
	}
	if c.Backup.Every.Duration == 0 {
		c.Backup.Every.Duration = time.Hour
	}
	if c.Backup.Keep == 0 {
		c.Backup.Keep = 48
	}
}

// advertised is where spokes are told to reach this node.
func (c *HubConfig) advertised() string {
	if c.Advertise != "" {
		return c.Advertise
	}
	return c.Listen
}

func (c *HubConfig) validate() error {
	var errs []error
	if c.Cluster != "" {
		for key, addr := range map[string]string{"cluster": c.Cluster, "listen": c.advertised()} {
			if _, port, err := net.SplitHostPort(addr); err != nil || port == "0" {
				errs = append(errs, fmt.Errorf("hub.%s: %q is no host:port that other nodes could be told", key, addr))
			}
		}
	}
	if c.Data == "" {
		errs = append(errs, errors.New("hub.data: the folder of the hub's state is needed"))
	}
	for _, s := range c.Sources {
		errs = append(errs, s.validate())
	}
	if c.Lease.Duration < 5*time.Second || c.Lease.Duration > 60*time.Second {
		errs = append(errs, fmt.Errorf("hub.lease: %v is not within 5s and 60s", c.Lease.Duration))
	}
	if c.Backup.Every.Duration < time.Minute || c.Backup.Keep < 1 {
		errs = append(errs, errors.New("hub.backup: every needs 1m and keep 1 at the least"))
	}
	errs = append(errs, c.Encryption.validate(), c.Bucket.validateSSE(), c.cacheSettings().validate("hub"))
	switch c.Bucket.Kind {
	case "folder":
	case "":
		errs = append(errs, errors.New(`hub.bucket.kind is required with endpoint, bucket, prefix or credentials: set "s3" to use that store, `+
			`or "folder" if this hub has run without the key, since its data is then in a local directory`))
	case "s3":
		if c.Bucket.Bucket == "" {
			errs = append(errs, errors.New("hub.bucket.bucket: the name of the S3 bucket is needed"))
		}
		if f := c.Bucket.Credentials; f != "" {
			errs = append(errs, checkSecret("hub.bucket.credentials", f))
		}
	default:
		errs = append(errs, fmt.Errorf("hub.bucket.kind: %q is neither \"folder\" nor \"s3\"", c.Bucket.Kind))
	}
	return errors.Join(errs...)
}

func (c *BucketConfig) validateSSE() error {
	kms := c.SSE == "aws:kms" || c.SSE == "aws:kms:dsse"
	switch {
	case c.SSE != "" && c.Kind != "s3":
		return errors.New("hub.bucket.sse: a folder does not encrypt; see [hub.encryption]")
	case c.SSE != "" && c.SSE != "AES256" && !kms:
		return fmt.Errorf("hub.bucket.sse: %q is none of AES256, aws:kms, aws:kms:dsse", c.SSE)
	case c.SSEKey != "" && !kms:
		return errors.New(`hub.bucket.sse_key: it needs sse = "aws:kms"`)
	}
	return nil
}

// checkSecret refuses a file that others than its owner may read (D57).
func checkSecret(key, file string) error {
	st, err := os.Stat(file)
	if err != nil {
		return fmt.Errorf("%s: %w", key, err)
	}
	if st.Mode().Perm()&0o077 != 0 {
		return fmt.Errorf("%s: %s is readable by others (mode %o): chmod 600", key, file, st.Mode().Perm())
	}
	return nil
}

// WithDefaults fills c's zero fields and returns it.
func (c *SpokeConfig) WithDefaults() *SpokeConfig {
	c.defaults()
	return c
}

func (c *SpokeConfig) defaults() {
	if c.Cache.Bytes == 0 {
		c.Cache.Bytes = 10 << 30
	}
	if c.Journal.Bytes == 0 {
		c.Journal.Bytes = 4 << 30
	}
	if c.Prefetch == nil {
		on := true
		c.Prefetch = &on
	}
	orDefault(&c.S3.Region, "us-east-1")
}

func (c *SpokeConfig) validate() error {
	var errs []error
	if c.Data == "" {
		errs = append(errs, errors.New("spoke.data: the folder of the spoke's cache and journal is needed"))
	}
	if _, err := prefetch.ParseMode(c.PrefetchMode); err != nil {
		errs = append(errs, fmt.Errorf("spoke.prefetch_mode: %w", err))
	}
	for i, m := range c.FUSE {
		if m.Portal == "" || m.Dir == "" {
			errs = append(errs, fmt.Errorf("spoke.fuse[%d]: portal and dir are needed", i))
		}
	}
	if c.Memory.Bytes != 0 && c.Memory.Bytes < 512<<20 {
		errs = append(errs, errors.New("spoke.memory needs 512MiB at the least"))
	}
	errs = append(errs, c.cacheSettings().validate("spoke"))
	if c.Journal.Bytes < 16<<20 {
		errs = append(errs, fmt.Errorf("spoke.journal must be at least 16MiB, got %d bytes", c.Journal.Bytes))
	}
	return errors.Join(errs...)
}
