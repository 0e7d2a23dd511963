package config

import (
	"errors"
	"fmt"
	"regexp"
	"time"
)

// S3 configures the S3 front end.
type S3 struct {
	// Listen is the address for S3. Default: S3 is off.
	Listen string `toml:"listen" type:"address"`
	// Region is the region that clients sign requests for. Default "us-east-1".
	Region string `toml:"region"`
	// BucketsIn is a namespace in which S3 clients may create buckets: directories of its root, each with its own
	// portal. Only in a hub's file. Default: only the operator creates buckets.
	BucketsIn string `toml:"buckets_in"`
	// CertFile is a PEM file with a certificate and its chain, which turns on HTTPS. It is read again every 10s.
	// Default: plain HTTP.
	CertFile string `toml:"cert_file" type:"path"`
	// KeyFile is the PEM file with the key of `cert_file`, readable only by its owner.
	KeyFile string `toml:"key_file" type:"path"`
	// Domain is the endpoint's host name, such as "s3.example.org". With it, BUCKET.s3.example.org addresses a
	// bucket too. Default: only path-style addresses work.
	Domain string `toml:"domain"`
	// UploadExpiry aborts a multipart upload that has had no new part for this long, unless a lifecycle rule of its
	// bucket applies. "0s" keeps such uploads. Default "7d".
	UploadExpiry *Duration `toml:"upload_expiry"`
}

var hostName = regexp.MustCompile(`^(?i)([a-z0-9-]+\.)*[a-z][a-z0-9-]*$`)

func (c S3) validate() error {
	errs := []error{checkAddress("spoke.s3.listen", c.Listen, false), checkSecret("spoke.s3.key_file", c.KeyFile)}
	if (c.CertFile == "") != (c.KeyFile == "") {
		errs = append(errs, errors.New("spoke.s3: set both cert_file and key_file, or neither"))
	}
	if c.Domain != "" && !hostName.MatchString(c.Domain) {
		errs = append(errs, fmt.Errorf(`spoke.s3.domain must be a host name without a port, such as "s3.example.org", got %q`, c.Domain))
	}
	if e := c.UploadExpiry; e != nil && e.Duration != 0 && e.Duration < time.Second {
		errs = append(errs, fmt.Errorf(`spoke.s3.upload_expiry must be "0s" or at least a second, got %v`, e.Duration))
	}
	return errors.Join(errs...)
}
