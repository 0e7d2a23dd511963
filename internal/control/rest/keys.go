package rest

import (
	"cmp"
	"crypto/rand"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/system"
)

func keys(r *request) ([]api.Key, error) {
	all, err := r.node.Keys(r.ctx)
	return convert(all, describeKey), err
}

func keyID(k api.Key) string { return k.ID }

func describeKey(k system.Key) api.Key {
	out := api.Key{ID: k.Access, Secret: k.Secret, UID: &k.UID, GID: &k.GID, Buckets: k.Buckets, ReadOnly: k.ReadOnly, Prefix: k.Prefix, Tenant: k.Tenant}
	if k.Expires != 0 {
		out.Expires = timeOf(k.Expires)
	}
	return out
}

// setKey stores a key, and returns it as it was stored.
func setKey(r *request, k api.Key) (api.Key, error) {
	record := system.Key{
		Access: k.ID, Secret: k.Secret, UID: *cmp.Or(k.UID, new(nobody)), GID: *cmp.Or(k.GID, new(nobody)), Buckets: k.Buckets,
		ReadOnly: k.ReadOnly, Prefix: system.KeyPrefix(k.Prefix), Tenant: cmp.Or(k.Tenant, r.caller.Tenant),
	}
	if !k.Expires.IsZero() {
		if record.Expires = fabric.Time(k.Expires.UnixNano()); record.Expires <= 0 || !timeOf(record.Expires).Equal(k.Expires) {
			return api.Key{}, invalid("expires must be between 1970 and 2262, got %s", k.Expires.Format(time.RFC3339))
		}
	}
	return describeKey(record), r.node.SetKey(r.ctx, record)
}

func createKey(r *request, k api.Key) (api.Key, error) {
	if k.ID+k.Secret != "" {
		return api.Key{}, invalid("POST generates the ID and the secret; use PUT to choose them")
	}
	k.ID, k.Secret = "SPOKE"+rand.Text()[:16], rand.Text()+rand.Text()
	return setKey(r, k)
}

func putKey(r *request, k api.Key) (api.Key, error) {
	if err := cmp.Or(r.authorize(""), r.named("key", &k.ID)); err != nil {
		return api.Key{}, err
	}
	return upsert(r, "key", keys, keyID, func() error {
		_, err := setKey(r, k)
		return err
	})
}
