package system

import (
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
}

func setKey(v kv.View, k *Key) Result {
	if len(k.Access) < 3 || len(k.Access) > 128 || len(k.Secret) < 8 || len(k.Secret) > 128 {
		return fail(fabric.Invalid, "an access key must be 3 to 128 bytes long, and its secret 8 to 128")
	}
	if r, ok := room(v, kindKey, k.Access, MaxKeys); !ok {
		return r
	}
	v.Set(key(kindKey, k.Access), encode(k))
	return Result{}
}
