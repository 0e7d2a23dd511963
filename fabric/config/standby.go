package config

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric/system"
)

// Standby says where a hub's standby is.
type Standby struct {
	// Address is where spokes reach the standby once it is promoted: its own `hub.advertise`. Required.
	Address string `toml:"address" type:"address"`
	// Region is a label of the standby and its bucket, for residency rules. A namespace whose rule bars the labels is
	// not copied.
	Region string `toml:"region"`
	// Country is another such label: two letters.
	Country string `toml:"country"`
	// Provider is another such label.
	Provider string `toml:"provider"`
	// StopAfter makes the hub pause once it has not reached the standby's bucket for this long, so that two hubs never
	// serve at once: 10s to 10m. Default: it goes on.
	StopAfter Duration `toml:"stop_after"`
	// Bucket is the standby's own `[hub.bucket]`, as this hub reaches it. Required.
	Bucket Bucket `toml:"bucket"`
}

// Enabled reports whether the hub has a standby.
func (c *Standby) Enabled() bool { return *c != Standby{} }

// Labels returns the standby's labels for residency rules.
func (c *Standby) Labels() system.Labels {
	return system.Labels{Region: normalize(c.Region), Country: normalize(c.Country), Provider: normalize(c.Provider)}
}

// validate checks the table of a hub whose bucket is own.
func (c *Standby) validate(own *Bucket) error {
	if !c.Enabled() {
		return nil
	}
	const table = "hub.standby.bucket"
	errs := []error{
		require("hub.standby.address", c.Address), checkAddress("hub.standby.address", c.Address, true),
		c.Bucket.validateSSE(table),
	}
	switch {
	case c.Bucket.Kind == "", c.Bucket.Kind == "folder" && c.Bucket.Path == "":
		errs = append(errs, fmt.Errorf(`%s needs a kind ("s3", "gcs" or "azure") or a path`, table))
	case c.Bucket.AllowOverwrites:
		errs = append(errs, fmt.Errorf("%s.allow_overwrites is not supported: a standby needs conditional writes", table))
	case c.Bucket.place() == own.place():
		errs = append(errs, fmt.Errorf("%s is the hub's own bucket", table))
	default:
		errs = append(errs, c.Bucket.validate(table))
	}
	if err := c.Labels().Check(); err != nil {
		errs = append(errs, fmt.Errorf("hub.standby: %w", err))
	}
	if d := c.StopAfter.Duration; d != 0 && (d < 10*time.Second || d > 10*time.Minute) {
		errs = append(errs, fmt.Errorf("hub.standby.stop_after must be between 10s and 10m, got %v", c.StopAfter))
	}
	return errors.Join(errs...)
}

// place is equal for two buckets that are plainly the same. An Azure account may be named by the credentials alone.
func (c *Bucket) place() [4]string {
	switch c.Kind {
	case "folder":
		return [4]string{c.Kind, filepath.Clean(c.Path)}
	case "azure":
		return [4]string{c.Kind, cmp.Or(c.Endpoint, c.Credentials), c.Bucket, strings.Trim(c.Prefix, "/")}
	}
	return [4]string{c.Kind, c.Endpoint, c.Bucket, strings.Trim(c.Prefix, "/")}
}
