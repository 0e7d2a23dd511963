package csi

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	spec "github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/protocols/fuse/mounts"
)

// defaultCapacity is the quota of a volume whose request names no size.
const defaultCapacity = 1 << 30

// choices maps the keys that are allowed to their values. nil allows any value.
type choices map[string][]string

var (
	classKeys = choices{
		"namespace": nil, "durable": {"hub", "spoke"}, "hold-max": nil, "sync-on-close": {"true", "false"},
		"prefetch": {"off", "frugal", "balanced", "eager"}, "warm": {"true", "false"}, "snapshot": nil, "path": nil,
	}
	attributeKeys = choices{"portal": nil, "path": nil, "warm": {"true", "false"}}
)

// check refuses unknown keys and values. It passes over the keys that Kubernetes adds.
func (c choices) check(kind string, given map[string]string) error {
	for _, key := range slices.Sorted(maps.Keys(given)) {
		values, known := c[key]
		switch {
		case strings.HasPrefix(key, "csi.storage.k8s.io/"), key == "storage.kubernetes.io/csiProvisionerIdentity":
		case !known:
			return invalid("unknown %s %.80q; known: %s", kind, key, cmp.Or(strings.Join(slices.Sorted(maps.Keys(c)), ", "), "none"))
		case values != nil && !slices.Contains(values, given[key]):
			return invalid("%s %q must be one of %s; got %.80q", kind, key, strings.Join(values, ", "), given[key])
		}
	}
	return nil
}

func checkName(kind, key, value string) error {
	if value == "" {
		return invalid("%s %q is required", kind, key)
	}
	if !validName.MatchString(value) {
		return invalid("%s %q must have 3 to 63 characters from a-z, 0-9 and -, with no - at either end; got %.80q", kind, key, value)
	}
	return nil
}

// class has the parameters of a StorageClass.
type class struct {
	namespace, prefetch  string
	durableAtSpoke, warm bool
	syncOnClose          bool
	holdMax              time.Duration
	// snapshot, if set, is what all volumes of the class show, and path is their directory in it.
	snapshot, path string
}

func parseClass(p map[string]string) (class, error) {
	c := class{
		namespace: p["namespace"], prefetch: p["prefetch"], durableAtSpoke: p["durable"] == "spoke", warm: p["warm"] == "true",
		syncOnClose: p["sync-on-close"] == "true", snapshot: p["snapshot"], path: p["path"],
	}
	err := cmp.Or(classKeys.check("parameter", p), checkName("parameter", "namespace", p["namespace"]), checkSnapshotKeys(p))
	text, given := p["hold-max"]
	if err != nil || !given {
		return c, err
	}
	if c.holdMax, err = time.ParseDuration(text); err != nil || c.holdMax <= 0 {
		return c, invalid(`parameter "hold-max" must be a positive duration, such as 4h; got %.80q`, text)
	}
	if !c.durableAtSpoke {
		return c, invalid(`parameter "hold-max" needs "durable" to be spoke`)
	}
	return c, nil
}

func checkSnapshotKeys(p map[string]string) error {
	name, hasSnapshot := p["snapshot"]
	dir, hasPath := p["path"]
	switch {
	case hasSnapshot && name == "":
		return invalid(`parameter "snapshot" must not be empty`)
	case hasPath && !hasSnapshot:
		return invalid(`parameter "path" needs "snapshot"`)
	case hasPath && (!path.IsAbs(dir) || path.Clean(dir) != dir):
		return invalid(`parameter "path" must be absolute, without ".", ".." or a final "/"; got %.200q`, dir)
	case hasSnapshot && (p["durable"] == "spoke" || p["sync-on-close"] == "true"):
		return invalid(`parameter "snapshot" makes volumes read-only, so "durable" and "sync-on-close" do not apply`)
	}
	return nil
}

// attributes say what a node mounts for a volume.
type attributes struct {
	portal  string
	path    []string // of the volume in the portal
	warm    bool
	dynamic bool
}

// parseAttributes takes the portal of a dynamic volume from its ID, and that of a static one from its attributes.
func parseAttributes(id string, given map[string]string) (attributes, error) {
	const kind = "volume attribute"
	a := attributes{portal: given["portal"], warm: given["warm"] == "true"}
	if err := attributeKeys.check(kind, given); err != nil {
		return a, err
	}
	for name := range strings.SplitSeq(given["path"], "/") {
		if name == ".." || strings.ContainsRune(name, 0) {
			return a, invalid(`%s "path" must not contain ".." or NUL; got %.200q`, kind, given["path"])
		} else if name != "" && name != "." {
			a.path = append(a.path, name)
		}
	}
	if v, ok := parseVolume(id); ok {
		if a.portal != "" && a.portal != v.portal {
			return a, invalid(`%s "portal" is %.80q, but the ID %s is that of a dynamic volume with another portal`, kind, a.portal, id)
		}
		a.portal, a.dynamic = v.portal, true
	} else if v, ok := parseView(id); ok {
		a.portal = v.portal
	}
	return a, checkName(kind, "portal", a.portal)
}

// subdir is the volume's absolute path in its portal.
func (a attributes) subdir() string { return "/" + strings.Join(a.path, "/") }

// access is how a volume is to be mounted.
type access struct {
	readOnly    bool // for all pods
	singleNode  bool
	group       int // the pod's fsGroup, or -1
	noOpen      bool
	stream      bool
	passthrough config.Size
}

func parseAccess(c *spec.VolumeCapability) (access, error) {
	a := access{group: -1}
	m := c.GetMount()
	switch {
	case c == nil:
		return a, invalid("volume_capability is required")
	case m == nil:
		return a, invalid("the volumeMode must be Filesystem; block volumes are not supported")
	case !slices.Contains([]string{"", "spokefs", mounts.Type}, m.FsType):
		return a, invalid("fsType must be empty or spokefs; got %.80q", m.FsType)
	}
	switch mode := c.GetAccessMode().GetMode(); mode {
	case spec.VolumeCapability_AccessMode_MULTI_NODE_MULTI_WRITER:
	case spec.VolumeCapability_AccessMode_MULTI_NODE_READER_ONLY:
		a.readOnly = true
	case spec.VolumeCapability_AccessMode_SINGLE_NODE_WRITER:
		a.singleNode = true
	case spec.VolumeCapability_AccessMode_SINGLE_NODE_READER_ONLY:
		a.singleNode, a.readOnly = true, true
	default:
		return a, invalid("the access mode %v is not supported; use ReadWriteMany, ReadOnlyMany or ReadWriteOnce", mode)
	}
	if m.VolumeMountGroup != "" {
		group, err := strconv.ParseUint(m.VolumeMountGroup, 10, 31)
		if err != nil {
			return a, invalid("fsGroup must be a numeric group ID; got %.80q", m.VolumeMountGroup)
		}
		a.group = int(group)
	}
	for option := range strings.SplitSeq(strings.Join(m.MountFlags, ","), ",") {
		if err := a.addOption(option); err != nil {
			name, _, _ := strings.Cut(option, "=") // the value may be a secret that was meant for another driver
			return a, invalid("mount option %.80q: %v", name, err)
		}
	}
	return a, nil
}

func (a *access) addOption(option string) error {
	if size, ok := strings.CutPrefix(option, "passthrough="); ok {
		return a.passthrough.UnmarshalText([]byte(size))
	}
	switch option {
	case "noexec", "nosuid", "nodev":
		return errors.New("not supported, because container runtimes drop it")
	case "", "defaults", "rw", "exec", "noatime", "relatime": // every mount behaves so
	case "ro":
		a.readOnly = true
	case "no_open":
		a.noOpen, a.readOnly = true, true
	case "stream":
		a.stream = true
	default:
		return fmt.Errorf("not supported; the options of %s are ro, no_open, stream and passthrough=SIZE", DriverName)
	}
	return nil
}

func checkCapabilities(all []*spec.VolumeCapability) error {
	if len(all) == 0 {
		return invalid("volume_capabilities is required")
	}
	for _, c := range all {
		if _, err := parseAccess(c); err != nil {
			return err
		}
	}
	return nil
}

// onlyReads reports whether none of the access modes allows a write.
func onlyReads(all []*spec.VolumeCapability) bool {
	return !slices.ContainsFunc(all, func(c *spec.VolumeCapability) bool {
		mode := c.GetAccessMode().GetMode()
		return mode != spec.VolumeCapability_AccessMode_MULTI_NODE_READER_ONLY &&
			mode != spec.VolumeCapability_AccessMode_SINGLE_NODE_READER_ONLY
	})
}

// capacityFor chooses the quota for a request.
func capacityFor(r *spec.CapacityRange) (int64, error) {
	least, most := r.GetRequiredBytes(), r.GetLimitBytes()
	switch {
	case least < 0 || most < 0:
		return 0, invalid("capacity_range must not be negative")
	case most > 0 && least > most:
		return 0, status.Errorf(codes.OutOfRange, "capacity_range: %d bytes are required, but the limit is %d", least, most)
	}
	return cmp.Or(least, most, defaultCapacity), nil
}

// satisfies reports whether a volume of that capacity meets a request.
func satisfies(capacity int64, r *spec.CapacityRange) bool {
	return capacity >= r.GetRequiredBytes() && (r.GetLimitBytes() == 0 || capacity <= r.GetLimitBytes())
}
