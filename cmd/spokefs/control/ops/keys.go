package ops

import (
	"cmp"
	"crypto/rand"
	"net/http"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/cmd/spokefs/control/rest"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/system"
)

// keyOps manage S3 keys.
func keyOps() []Op {
	return []Op{
		{
			Call: "Keys() []system.Key",
			Doc:  "lists the S3 keys.",
			Rule: gateway.Rule{
				Route: "GET /v1/keys", Action: "key.list",
				Role: viewer, PerTenant: true,
			},
			REST: []rest.Route{
				rest.List("GET /keys", "Keys() []Key",
					"List the S3 keys, without secrets.",
					keys, keyID),
			},
		},
		{
			Call: "SetKey(k system.Key)",
			Doc:  "creates or replaces an S3 key.",
			Rule: gateway.Rule{
				Route: "POST /v1/keys", Action: "key.set", Audit: change,
				Role: adminRole, PerTenant: true,
				Parse: gateway.Scoped(func(k *system.Key) gateway.Scope {
					k.Secret = ""
					return gateway.Scope{Tenant: k.Tenant}
				}),
			},
			REST: []rest.Route{
				rest.Handle("POST /keys", "CreateKey(k Key) Key",
					"Generate an S3 key. Only this answer has its secret.",
					createKey).Answers(http.StatusCreated),
				rest.Handle("PUT /keys/{key}", "PutKey(k Key) Key; key=k.ID",
					"Create or replace an S3 key with a given secret.",
					putKey).Creates(),
			},
		},
		{
			Call: "RemoveKey(access string)",
			Doc:  "removes an S3 key, if there is one.",
			Rule: gateway.Rule{
				Route: "POST /v1/keys/remove", Action: "key.remove", Audit: change,
				Role: adminRole, PerTenant: true,
				Parse: gateway.Body[string](),
			},
			REST: []rest.Route{
				rest.Handle("DELETE /keys/{key}", "RemoveKey(key string)",
					"Remove an S3 key.",
					func(r *request, _ none) (none, error) {
						if err := r.Authorize(""); err != nil {
							return none{}, err
						}
						return rest.RemoveExisting(r, "key", keys, keyID, r.Node.RemoveKey)
					}),
			},
		},
	}
}

func keys(r *request) ([]api.Key, error) {
	all, err := r.Node.Keys(r.Ctx)
	return convert(all, describeKey), err
}

func keyID(k api.Key) string { return k.ID }

func describeKey(k system.Key) api.Key {
	out := api.Key{ID: k.Access, Secret: k.Secret, UID: &k.UID, GID: &k.GID,
		Buckets: k.Buckets, ReadOnly: k.ReadOnly, Prefix: k.Prefix, Tenant: k.Tenant, Name: k.Name, Owner: k.Owner}
	if k.Owner != "" {
		out.UID, out.GID = nil, nil
	}
	if k.Expires != 0 {
		out.Expires = timeOf(k.Expires)
	}
	if k.LastUsed != 0 {
		out.LastUsed = timeOf(k.LastUsed)
	}
	return out
}

// setKey stores a key, and returns it as it was stored.
func setKey(r *request, k api.Key) (api.Key, error) {
	if k.Owner != "" && (k.UID != nil || k.GID != nil) {
		return api.Key{}, rest.Invalid("a key with an owner has that user's IDs: leave out uid and gid")
	}
	if err := refuseEmpty("buckets", k.Buckets); err != nil {
		return api.Key{}, err
	}
	record := system.Key{
		Access: k.ID, Secret: k.Secret, Buckets: k.Buckets,
		UID: *cmp.Or(k.UID, new(system.DefaultKeyID)), GID: *cmp.Or(k.GID, new(system.DefaultKeyID)),
		ReadOnly: k.ReadOnly, Prefix: system.KeyPrefix(k.Prefix), Tenant: cmp.Or(k.Tenant, r.Caller.Tenant),
		Name: k.Name, Owner: k.Owner,
	}
	if !k.Expires.IsZero() {
		if record.Expires = fabric.Time(k.Expires.UnixNano()); record.Expires <= 0 || !timeOf(record.Expires).Equal(k.Expires) {
			return api.Key{}, rest.Invalid("expires must be between 1970 and 2262, got %s", k.Expires.Format(time.RFC3339))
		}
	}
	return describeKey(record), r.Node.SetKey(r.Ctx, record)
}

func createKey(r *request, k api.Key) (api.Key, error) {
	if k.ID+k.Secret != "" {
		return api.Key{}, rest.Invalid("POST generates the ID and the secret; use PUT to choose them")
	}
	k.ID, k.Secret = "SPOKE"+rand.Text()[:16], rand.Text()+rand.Text()
	return setKey(r, k)
}

func putKey(r *request, k api.Key) (api.Key, error) {
	if err := cmp.Or(r.Authorize(""), r.Named("key", &k.ID)); err != nil {
		return api.Key{}, err
	}
	return rest.Upsert(r, "key", keys, keyID, func() error {
		_, err := setKey(r, k)
		return err
	})
}
