package config

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"unicode"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
)

// WithDefaults fills c's zero fields and returns it.
func (c *Spoke) WithDefaults() *Spoke {
	c.Cache = cmp.Or(c.Cache, Size{defaultCache})
	c.Prefetch = cmp.Or(c.Prefetch, new(true))
	c.S3.Region = cmp.Or(c.S3.Region, "us-east-1")
	c.Wan = strings.ReplaceAll(normalize(c.Wan), " ", "")
	return c
}

// JournalQuota returns `journal` in bytes, or its default. WithDefaults leaves that key unset, because only the default may be
// exceeded.
func (c *Spoke) JournalQuota() int64 { return cmp.Or(c.Journal.Bytes, 4<<30) }

// Versions returns the cluster versions that the node supports.
func (c *Spoke) Versions() fabric.Versions { return cmp.Or(c.Speaks, fabric.Spoken()) }

// DiskCache returns the settings of the node's chunk cache.
func (c *Spoke) DiskCache() Cache {
	return Cache{Size: c.Cache, Dirs: c.CacheDirs, MinFree: c.CacheMinFree, MinFreePercent: c.CacheMinFreePercent, Splice: c.Splice}
}

// Hubs returns the addresses in Hub.
func (c *Spoke) Hubs() []string { return splitList(c.Hub) }

func splitList(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
}

// Mode returns the prefetch mode that Prefetch and PrefetchMode select. c must be valid.
func (c *Spoke) Mode() prefetch.Mode {
	if c.Prefetch != nil && !*c.Prefetch {
		return prefetch.Off
	}
	mode, _ := prefetch.ParseMode(c.PrefetchMode)
	return mode
}

func (c Peer) validate() error {
	if c == (Peer{}) {
		return nil
	}
	var err error
	if addr, bad := netip.ParseAddrPort(c.Advertise); c.Advertise != "" && (bad != nil || addr.Addr().IsUnspecified() || addr.Port() == 0) {
		err = fmt.Errorf("spoke.peer.advertise must be an IP address and a port, such as \"10.0.0.5:7072\", got %q", c.Advertise)
	}
	return errors.Join(require("spoke.peer.listen", c.Listen), checkAddress("spoke.peer.listen", c.Listen, false), err)
}

// maxSocketPath is the kernel's limit for the path of a Unix socket.
const maxSocketPath = 107

func (c *Spoke) validate() error {
	errs := []error{
		require("spoke.data", c.Data),
		c.NFS.validate(), c.S3.validate(), c.SFTP.validate(), c.FTP.validate(), c.HTTP.validate(), c.SMB.validate(),
		atLeast("spoke.memory", c.Memory, 512<<20),
		atLeast("spoke.journal", c.Journal, 16<<20),
		c.DiskCache().validate("spoke"),
		c.Link.validate(), c.Peer.validate(),
	}
	if c.CachePercent < 0 || c.CachePercent > 100 {
		errs = append(errs, fmt.Errorf("spoke.cache_percent must be from 0 to 100, got %d", c.CachePercent))
	}
	if len(c.MountKeeper) > maxSocketPath {
		errs = append(errs, fmt.Errorf("spoke.mount_keeper must have at most %d bytes, got %d", maxSocketPath, len(c.MountKeeper)))
	}
	if c.Encrypt != nil && *c.Encrypt && c.Splice {
		errs = append(errs, errors.New("spoke.splice sends the cache's files as they are, so spoke.encrypt excludes it"))
	}
	for _, addr := range c.Hubs() {
		errs = append(errs, checkAddress("spoke.hub", addr, true))
	}
	if _, err := prefetch.ParseMode(c.PrefetchMode); err != nil {
		errs = append(errs, fmt.Errorf("spoke.prefetch_mode: %w", err))
	}
	for i, m := range c.FUSE {
		errs = append(errs, require(fmt.Sprintf("spoke.fuse[%d].portal", i), m.Portal),
			require(fmt.Sprintf("spoke.fuse[%d].dir", i), m.Dir))
		if c.Encrypt != nil && *c.Encrypt && m.Passthrough.Bytes > 0 {
			errs = append(errs, fmt.Errorf("spoke.fuse[%d].passthrough keeps files in the clear, so spoke.encrypt excludes it", i))
		}
	}
	return errors.Join(errs...)
}
