package system

import (
	"iter"
	"maps"
	"slices"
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

	Name   string   `json:",omitempty"` // says what it is for
	Owner  string   `json:",omitempty"` // the user whose identity and limits it has, in place of UID, GID and Groups
	Groups []uint32 `json:",omitempty"` // supplementary

	Namespaces []string `json:",omitempty"` // the owner's RoleNamespaces; only ServedKeys sets them

	LastUsed fabric.Time `json:",omitempty"` // 0: no use is recorded; only UseKeys changes it
}

// MaxKeyName is the length of a key's name, in bytes.
const MaxKeyName = 128

// DefaultKeyID is the user and the group of a new key that names none. Squashed root is another user.
const DefaultKeyID uint32 = 65530

// nobody is stored as the user and the group of a key with an owner.
const nobody = 65534

// ServedKeys lists the keys as spokes get them. One with an owner has that user's identity and limits. One that
// reaches no portal, whose owner may not use files, or whose secret is lost, is left out. v must be Opened.
func ServedKeys(v kv.View, now fabric.Time) (served []Key) {
	for k := range Keys(v) {
		ok := true
		if k.Secret == "" || isSealed(k.Secret) { // anybody who has read the bucket could sign with that
			continue
		}
		k.LastUsed = 0 // spokes have no need of it
		if k.Owner != "" {
			owner, _ := GetUser(v, k.Owner)
			k, ok = k.ownedBy(&owner, now)
			k.Namespaces = RoleNamespaces(v, &owner)
		}
		if ok && !slices.Equal(k.Buckets, []string{NoPortal}) {
			served = append(served, k)
		}
	}
	return served
}

// ownedBy returns the key within what its owner may do. ok is false if that is nothing.
func (k Key) ownedBy(u *User, now fabric.Time) (_ Key, ok bool) {
	if u.UID == nil || !u.Active(now) || u.Tenant != k.Tenant {
		return Key{}, false
	}
	k.UID = *u.UID
	if len(u.GIDs) > 0 {
		k.GID = u.GIDs[0]
		k.Groups = u.GIDs[1:min(len(u.GIDs), 1+fabric.MaxGroups)]
	}
	k.ReadOnly = k.ReadOnly || u.ReadOnly
	if u.Expires != 0 && (k.Expires == 0 || u.Expires < k.Expires) {
		k.Expires = u.Expires
	}
	switch {
	case len(u.Portals) == 0:
	case len(k.Buckets) == 0:
		k.Buckets = u.Portals
	default:
		k.Buckets = slices.DeleteFunc(k.Buckets, func(bucket string) bool { return !slices.Contains(u.Portals, bucket) })
		return k, len(k.Buckets) > 0 // an empty list would mean all
	}
	return k, true
}

// maxKeyPrefix is the length of the longest object key, in bytes.
const maxKeyPrefix = 1024

// Narrowed reports whether k has a limit or an expiry.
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

func isPrintable(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl)
}

func validKeyPrefix(prefix string) bool {
	dir, ok := strings.CutSuffix(prefix, "/")
	if !ok || len(prefix) > maxKeyPrefix || !isPrintable(dir) {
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
	if len(k.Access) < 3 || len(k.Access) > 128 || secretLen(k.Secret) < 8 || secretLen(k.Secret) > 128 {
		return fail(fabric.Invalid, "an access key must be 3 to 128 bytes long, and its secret 8 to 128")
	}
	if k.Prefix != "" && !validKeyPrefix(k.Prefix) {
		return fail(fabric.Invalid, "the prefix %.80q is not a directory in a bucket, such as \"team/results/\"", k.Prefix)
	}
	if k.Expires < 0 {
		return fail(fabric.Invalid, "a key cannot expire before 1970")
	}
	if len(k.Name) > MaxKeyName || !isPrintable(k.Name) || len(k.Groups) > fabric.MaxGroups {
		return fail(fabric.Invalid, "a key can have %d groups, and a name of %d bytes without control characters",
			fabric.MaxGroups, MaxKeyName)
	}
	if k.Owner != "" {
		if u, ok := GetUser(v, k.Owner); !ok || u.Tenant != k.Tenant {
			return fail(fabric.NotExist, "user %.80q does not exist%s", k.Owner, inTenant(k.Tenant))
		}
		k.UID, k.GID, k.Groups = nobody, nobody, nil
	}
	if r := admitRecord(v, kindKey, "key", *k, MaxTenantKeys); r.Code != fabric.OK {
		return r
	}
	if r, ok := room(v, kindKey, k.Access, MaxKeys); !ok {
		return r
	}
	old, _ := GetKey(v, k.Access)
	k.LastUsed = old.LastUsed
	v.Set(key(kindKey, k.Access), encode(k))
	return Result{}
}

// KeyUses says when S3 keys were last used, by access key.
type KeyUses map[string]fabric.Time

// useKeys records when keys were last used. It ignores a key that has been removed, and never moves a time back.
func useKeys(v kv.View, uses KeyUses) Result {
	for _, access := range slices.Sorted(maps.Keys(uses)) {
		if k, ok := GetKey(v, access); ok && uses[access] > k.LastUsed {
			k.LastUsed = uses[access]
			v.Set(key(kindKey, access), encode(k))
		}
	}
	return Result{}
}
