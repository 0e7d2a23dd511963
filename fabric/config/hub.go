package config

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/textfile"
	"github.com/spokefs/spokefs/storage"
)

// WithDefaults fills c's zero fields and returns it.
func (c *Hub) WithDefaults() *Hub {
	c.Name = cmp.Or(c.Name, "hub-1")
	c.Domain = cmp.Or(c.Domain, "spokefs")
	c.Listen = cmp.Or(c.Listen, "127.0.0.1:7070")
	c.Lease.Duration = cmp.Or(c.Lease.Duration, 15*time.Second)
	c.Backup.Every.Duration = cmp.Or(c.Backup.Every.Duration, time.Hour)
	c.Backup.Keep = cmp.Or(c.Backup.Keep, 48)
	c.API.setDefaults()
	c.Bucket.setDefaults()
	c.Bucket.Path = cmp.Or(c.Bucket.Path, filepath.Join(c.Data, "bucket"))
	if c.Standby.Enabled() {
		c.Standby.Bucket.setDefaults()
	}
	return c
}

func (c *Bucket) setDefaults() {
	if c.Kind = normalize(c.Kind); c.Endpoint+c.Bucket+c.Prefix+c.Credentials == "" { // otherwise validate asks for it
		c.Kind = cmp.Or(c.Kind, "folder")
	}
	if c.SSE = normalize(c.SSE); c.SSE == "aes256" {
		c.SSE = "AES256"
	}
}

// Versions returns the cluster versions that the node supports.
func (c *Hub) Versions() fabric.Versions { return cmp.Or(c.Speaks, fabric.Spoken()) }

// DiskCache returns the settings of the node's cache of the bucket. Its size is 0 if it is off.
func (c *Hub) DiskCache() Cache {
	s := Cache{Dirs: c.CacheDirs, MinFree: c.CacheMinFree}
	if c.Cache != nil {
		s.Size = *c.Cache
	} else if c.Bucket.Remote() || len(c.CacheDirs) > 0 {
		s.Size = Size{defaultCache}
	}
	return s
}

// Remote reports whether the bucket is in an object store rather than a local directory.
func (c *Bucket) Remote() bool { return c.Kind == "s3" || c.Kind == "gcs" || c.Kind == "azure" }

// Source returns how to reach a bucket that is imported: by its own entry, or else like the hub's bucket if that is in
// the same cloud. bucket is a storage.Location.SourceName.
func (c *Hub) Source(bucket string) Source {
	for _, s := range c.Sources {
		if storage.SourceLocation(s.Bucket, "").SourceName() == bucket {
			return s
		}
	}
	if own := c.Bucket.Kind; storage.SourceLocation(bucket, "").Kind != own && (c.Bucket.Remote() || strings.Contains(bucket, "://")) {
		return Source{Bucket: bucket}
	}
	own := &c.Bucket
	return Source{Bucket: bucket, Endpoint: own.Endpoint, Region: own.Region, Credentials: own.Credentials, Addressing: own.Addressing}
}

// Enabled reports whether the bucket is encrypted.
func (c Encryption) Enabled() bool { return c != Encryption{} }

// MasterKeys returns the text of the master keys.
func (c Encryption) MasterKeys() (string, error) {
	if c.KeyEnv != "" {
		return os.Getenv(c.KeyEnv), nil
	}
	return textfile.Read(c.KeyFile)
}

// KMSKeys returns the keys in KMSKey.
func (c Encryption) KMSKeys() []string { return splitList(c.KMSKey) }

func (c *Hub) validate() error {
	errs := []error{
		require("hub.data", c.Data),
		checkAddress("hub.listen", c.Listen, c.Cluster != "" && c.Advertise == ""),
		checkAddress("hub.advertise", c.Advertise, true),
		checkAddress("hub.cluster", c.Cluster, true),
		checkAddress("hub.cluster_advertise", c.ClusterAdvertise, true),
		c.API.validate(),
		c.Bucket.validate("hub.bucket"), c.Bucket.validateSSE("hub.bucket"), c.Standby.validate(&c.Bucket),
		c.Encryption.validate(), c.DiskCache().validate("hub"),
		c.Link.validate(), atLeast("hub.state_cache", c.StateCache, 8<<20),
	}
	if c.ClusterAdvertise != "" {
		errs = append(errs, require("with hub.cluster_advertise, hub.cluster", c.Cluster))
	}
	for _, s := range c.Sources {
		errs = append(errs, s.validate())
	}
	for _, dir := range c.ImportDirs {
		errs = append(errs, c.checkImportDir(dir))
	}
	for _, e := range c.Exports {
		errs = append(errs, e.validate())
	}
	if c.Lease.Duration < 5*time.Second || c.Lease.Duration > 60*time.Second {
		errs = append(errs, fmt.Errorf("hub.lease must be between 5s and 60s, got %v", c.Lease))
	}
	if c.Backup.Every.Duration < time.Minute {
		errs = append(errs, fmt.Errorf("hub.backup.every must be at least 1m, got %v", c.Backup.Every))
	}
	if c.Backup.Keep < 1 {
		errs = append(errs, fmt.Errorf("hub.backup.keep must be at least 1, got %d", c.Backup.Keep))
	}
	return errors.Join(errs...)
}

func (c *Hub) checkImportDir(dir string) error {
	if !filepath.IsAbs(dir) {
		return fmt.Errorf("hub.import_dirs must have absolute paths, got %q", dir)
	}
	within := func(outer, inner string) bool {
		below, err := filepath.Rel(outer, inner)
		return err == nil && filepath.IsLocal(below)
	}
	for _, e := range c.Exports {
		if within(dir, e.To) || within(e.To, dir) {
			return fmt.Errorf("hub.import_dirs: %q overlaps the hub.export %q, and a source must never be written", dir, e.To)
		}
	}
	return nil
}

func (c *Bucket) validate(table string) error {
	switch c.Kind {
	case "folder":
		return nil
	case "s3", "gcs", "azure":
		return errors.Join(checkStore(table, c.Bucket, c.Endpoint, c.Credentials), checkAddressing(table, c.Addressing))
	case "":
		return errors.New(table + `.kind is required with endpoint, bucket, prefix or credentials: set "s3" to use that store, ` +
			`or "folder" if this hub has run without the key, since its data is then in a local directory`)
	}
	return fmt.Errorf(`%s.kind must be "folder", "s3", "gcs" or "azure", got %q`, table, c.Kind)
}

func (s Source) validate() error {
	name, kind := s.Bucket, "s3"
	if l, ok := storage.ParseLocation(name); ok && l.Prefix == "" {
		name, kind = l.Bucket, l.Kind
	}
	errs := []error{checkStore("hub.source", name, s.Endpoint, s.Credentials), checkAddressing("hub.source", s.Addressing)}
	if s.Anonymous && (s.Credentials != "" || s.RequesterPays) {
		errs = append(errs, fmt.Errorf("hub.source %q: anonymous excludes credentials and requester_pays", s.Bucket))
	}
	if s.RequesterPays && kind != "s3" {
		errs = append(errs, fmt.Errorf("hub.source %q: requester_pays is supported only for S3", s.Bucket))
	}
	return errors.Join(errs...)
}

func checkStore(table, bucket, endpoint, credentials string) error {
	errs := []error{require(table+".bucket", bucket), checkSecret(table+".credentials", credentials)}
	if strings.Contains(bucket, "://") {
		errs = append(errs, fmt.Errorf("%s.bucket must be a bucket's name alone, without s3:// or a prefix, got %q", table, bucket))
	}
	if u, err := url.Parse(endpoint); endpoint != "" && (err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https") {
		errs = append(errs, fmt.Errorf("%s.endpoint must start with https:// or http://, got %q", table, endpoint))
	}
	return errors.Join(errs...)
}

func checkAddressing(table, style string) error {
	switch style {
	case "", "auto", "path", "virtual":
		return nil
	}
	return fmt.Errorf(`%s.addressing must be "auto", "path" or "virtual", got %q`, table, style)
}

func (c *Bucket) validateSSE(table string) error {
	kms := c.SSE == "aws:kms" || c.SSE == "aws:kms:dsse"
	switch {
	case c.SSE != "" && c.Kind != "s3":
		return errors.New(table + `.sse requires kind = "s3"; to encrypt a local directory, use [hub.encryption]`)
	case c.SSE != "" && c.SSE != "AES256" && !kms:
		return fmt.Errorf("%s.sse must be AES256, aws:kms or aws:kms:dsse, got %q", table, c.SSE)
	case c.SSEKey != "" && !kms:
		return errors.New(table + `.sse_key requires sse = "aws:kms"`)
	}
	return nil
}

func (c Encryption) validate() error {
	switch {
	case c.KMSKey != "" && len(c.KMSKeys()) == 0:
		return errors.New("hub.encryption.kms_key must name a key")
	case c.KeyFile != "" && c.KeyEnv != "":
		return errors.New("hub.encryption: set key_file or key_env, not both")
	case c.KeyEnv != "" && os.Getenv(c.KeyEnv) == "": // the value is not shown: it may be the key itself, by mistake
		return errors.New("hub.encryption.key_env must name an environment variable that is set")
	}
	return checkSecret("hub.encryption.key_file", c.KeyFile)
}
