package config

import (
	"errors"
	"fmt"
	"log/slog"
	"math/big"
	"net/url"
	"regexp"
	"strings"
	"time"
)

// Rate is a number of bytes per second, written in bits as "200mbit" or "1 Gbps", or as a size per second: "25MB/s".
type Rate struct{ BytesPerSecond int64 }

var bitRate = regexp.MustCompile(`^(\d+\.?\d*|\.\d+) ?([kmgt]?)(?:bits?(?:/s)?|bps)$`)

// ambiguousRate matches units that mean bits to some people and bytes to others.
var ambiguousRate = regexp.MustCompile(`b/[sS]\s*$|Bps\s*$`)

// UnmarshalText implements encoding.TextUnmarshaler.
func (r *Rate) UnmarshalText(text []byte) error {
	if ambiguousRate.Match(text) {
		return fmt.Errorf(`rate %q is ambiguous: write bits as "200mbit" and bytes as "25MB/s"`, text)
	}
	normal := normalize(string(text))
	if m := bitRate.FindStringSubmatch(normal); m != nil {
		n, _ := new(big.Rat).SetString(m[1])
		for range strings.Index(" kmgt", m[2]) {
			n.Mul(n, big.NewRat(1000, 1))
		}
		var ok bool
		if r.BytesPerSecond, ok = truncate(n.Quo(n, big.NewRat(8, 1))); !ok {
			return fmt.Errorf("rate %q is out of range", text)
		}
		return nil
	}
	var size Size
	if perSecond, ok := strings.CutSuffix(normal, "/s"); !ok && normal != "0" || size.UnmarshalText([]byte(perSecond)) != nil {
		return fmt.Errorf(`invalid rate %q: want a number and a unit, such as "200mbit" or "25MB/s"`, text)
	}
	r.BytesPerSecond = size.Bytes
	return nil
}

// String returns the rate in Mbit/s.
func (r Rate) String() string { return fmt.Sprintf("%gmbit", float64(r.BytesPerSecond)*8/1e6) }

// minRate keeps the time of one chunk on the link well below a lease.
const minRate = 1e6 / 8

func (c Limits) validate() error {
	errs := []error{atLeast("spoke.limits.daily_egress", c.DailyEgress, 1<<20)}
	check := func(key string, r Rate) {
		if r.BytesPerSecond != 0 && r.BytesPerSecond < minRate {
			errs = append(errs, fmt.Errorf("spoke.limits.%s must be at least %v, got %v", key, Rate{minRate}, r))
		}
	}
	check("download_rate", c.DownloadRate)
	check("upload_rate", c.UploadRate)
	return errors.Join(errs...)
}

// SlowAfter returns the duration from which an operation is logged as slow, or 0 if none is.
func (c Log) SlowAfter() time.Duration {
	if c.Slow == nil {
		return 5 * time.Second
	}
	return c.Slow.Duration
}

// LowestLevel returns the level that Level names, or nil if it names none.
func (c Log) LowestLevel() *slog.Level {
	var level slog.Level
	if level.UnmarshalText([]byte(normalize(c.Level))) != nil {
		return nil
	}
	return &level
}

// SampleShare returns the share of requests that are traced.
func (c Tracing) SampleShare() float64 {
	if c.Sample == nil {
		return 0.001
	}
	return *c.Sample
}

// validateMonitoring checks the keys that concern the process rather than its hub or spoke.
func (c *Config) validateMonitoring() error {
	var errs []error
	if c.Hub != nil {
		errs = append(errs, checkAddress("hub.metrics.listen", c.Hub.Metrics.Listen, false))
	}
	if c.Spoke != nil {
		errs = append(errs, checkAddress("spoke.metrics.listen", c.Spoke.Metrics.Listen, false), c.Spoke.Limits.validate())
		if c.Hub != nil && c.Spoke.Limits != (Limits{}) {
			errs = append(errs, errors.New("spoke.limits is not allowed in a hub's file: set it in the file of each spoke"))
		}
		if c.Hub != nil && c.Spoke.Peer != (Peer{}) {
			errs = append(errs, errors.New("spoke.peer is not allowed in a hub's file: its spoke reads from the hub directly"))
		}
		if c.Hub != nil && c.Spoke.Encrypt != nil {
			errs = append(errs, errors.New("spoke.encrypt is not allowed in a hub's file: the key would be on the same machine"))
		}
		if c.Hub != nil && c.Spoke.MountKeeper != "" {
			errs = append(errs, errors.New("spoke.mount_keeper is not allowed in a hub's file: run a spoke of its own for such mounts"))
		}
	}
	if c.Log.Level != "" && c.Log.LowestLevel() == nil {
		errs = append(errs, fmt.Errorf("log.level must be debug, info, warn or error, got %q", c.Log.Level))
	}
	if endpoint := c.Tracing.Endpoint; endpoint != "" {
		if u, err := url.Parse(endpoint); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
			errs = append(errs, fmt.Errorf("tracing.endpoint must start with https:// or http://, got %q", endpoint))
		}
	} else if c.Tracing.Sample != nil {
		errs = append(errs, errors.New("tracing.sample requires tracing.endpoint"))
	}
	if share := c.Tracing.SampleShare(); !(share >= 0 && share <= 1) {
		errs = append(errs, fmt.Errorf("tracing.sample must be between 0 and 1, got %v", share))
	}
	return errors.Join(errs...)
}
