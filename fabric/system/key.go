package system

import (
	"iter"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// Key is an S3 access key and the POSIX identity of its requests.
type Key struct {
	Access  string
	Secret  string
	UID     uint32
	GID     uint32
	Buckets []string `json:",omitempty"` // portals it may use; empty: all

	ReadOnly bool        `json:",omitempty"`
	Prefix   string      `json:",omitempty"` // the directory that it is limited to, such as "a/b/"
	Expires  fabric.Time `json:",omitempty"` // 0: never

	Tenant string `json:",omitempty"` // it reaches only the portals of this tenant, or only those without one
}

// maxKeyPrefix is the length of the longest object key, in bytes.
const maxKeyPrefix = 1024

// Narrowed reports whether k has a limit that versions before fabric.VersionProtocols do not know.
func (k *Key) Narrowed() bool { return k.ReadOnly || k.Prefix != "" || k.Expires != 0 }

// SplitKeys separates the keys that every spoke understands from those that an older one would serve with full rights.
func SplitKeys(all iter.Seq[Key]) (plain, narrowed []Key) {
	for k := range all {
		if k.Narrowed() {
			narrowed = append(narrowed, k)
		} else {
			plain = append(plain, k)
		}
	}
	return plain, narrowed
}

// KeyPrefix returns a directory as a Key.Prefix, which ends in a slash.
func KeyPrefix(dir string) string {
	if dir == "" || strings.HasSuffix(dir, "/") {
		return dir
	}
	return dir + "/"
}

func validKeyPrefix(prefix string) bool {
	dir, ok := strings.CutSuffix(prefix, "/")
	if !ok || len(prefix) > maxKeyPrefix || !utf8.ValidString(dir) || strings.ContainsFunc(dir, unicode.IsControl) {
		return false
	}
	for name := range strings.SplitSeq(dir, "/") {
		if fabric.CheckName(name) != fabric.OK || name == fabric.SnapshotDir || name == fabric.HiddenDir {
			return false
		}
	}
	return true
}

func setKey(v kv.View, k *Key) Result {
	if len(k.Access) < 3 || len(k.Access) > 128 || len(k.Secret) < 8 || len(k.Secret) > 128 {
		return fail(fabric.Invalid, "an access key must be 3 to 128 bytes long, and its secret 8 to 128")
	}
	if k.Prefix != "" && !validKeyPrefix(k.Prefix) {
		return fail(fabric.Invalid, "the prefix %.80q is not a directory in a bucket, such as \"team/results/\"", k.Prefix)
	}
	if k.Expires < 0 {
		return fail(fabric.Invalid, "a key cannot expire before 1970")
	}
	if r := admitRecord(v, kindKey, "key", *k, MaxTenantKeys); r.Code != fabric.OK {
		return r
	}
	if r, ok := room(v, kindKey, k.Access, MaxKeys); !ok {
		return r
	}
	v.Set(key(kindKey, k.Access), encode(k))
	return Result{}
}
