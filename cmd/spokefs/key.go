package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

type keyCmd struct {
	Create keyCreate `cmd:"" help:"Create an S3 key and print its secret, once."`
	List   keyList   `cmd:"" help:"List the S3 keys, without secrets."`
	Remove keyRemove `cmd:"" help:"Remove an S3 key."`
}

const maxKeyTTL = 100 * 365 * 24 * time.Hour

type keyCreate struct {
	target
	output
	Name    string   `help:"What the key is for, such as laptop."`
	Owner   string   `placeholder:"USER" help:"Give the key this user's IDs, groups and limits, in place of --uid and --gid. It works only while the user is active."`
	UID     uint32   `help:"POSIX user ID for requests signed with this key." default:"65530"`
	GID     uint32   `help:"POSIX group ID for requests signed with this key." default:"65530"`
	Buckets []string `help:"Portals that the key may use. Default: all."`

	ReadOnly bool           `help:"Refuse every change."`
	Prefix   string         `placeholder:"DIR" help:"Limit the key to one directory of its buckets, such as team/results/."`
	TTL      *time.Duration `placeholder:"DURATION" help:"Make the key expire after this long, such as 12h. Default: never."`
	tenantOption
}

// Run implements the command.
func (c *keyCreate) Run(ctx context.Context, line *kong.Context) error {
	if c.Owner != "" && (isGiven(line, &c.UID) || isGiven(line, &c.GID)) {
		return errors.New("a key with an --owner has that user's IDs: leave out --uid and --gid")
	}
	k := newKey()
	k.Name, k.Owner = strings.TrimSpace(c.Name), c.Owner
	k.Tenant = c.Tenant
	k.UID, k.GID, k.Buckets = c.UID, c.GID, trimmed(c.Buckets)
	k.ReadOnly, k.Prefix = c.ReadOnly, system.KeyPrefix(c.Prefix)
	if c.TTL != nil {
		if *c.TTL < time.Second || *c.TTL > maxKeyTTL {
			return fmt.Errorf("--ttl must be between 1s and 100 years, got %v", *c.TTL)
		}
		k.Expires = fabric.Time(time.Now().Add(*c.TTL).UnixNano())
	}
	if err := c.node().SetKey(ctx, k); err != nil {
		return err
	}
	noteUnknownPortals(ctx, c.node(), k.Buckets)
	c.noteInactiveUser(ctx, k.Owner)
	created := keyJSON(k)
	created["secret_access_key"] = k.Secret
	return c.show(created, func() {
		printf("AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s\n", k.Access, k.Secret)
	})
}

// newKey returns a random S3 key.
func newKey() system.Key {
	var p [40]byte
	rand.Read(p[:])
	return system.Key{
		Access: "SPOKE" + strings.ToUpper(hex.EncodeToString(p[:8])),
		Secret: base64.RawURLEncoding.EncodeToString(p[8:]),
	}
}

// timeOrZero returns the zero time for 0.
func timeOrZero(t fabric.Time) time.Time {
	if t == 0 {
		return time.Time{}
	}
	return time.Unix(0, int64(t)).UTC()
}

func keyJSON(k system.Key) object {
	out := object{"access_key_id": k.Access, "uid": k.UID, "gid": k.GID, "buckets": orEmpty(k.Buckets),
		"read_only": k.ReadOnly, "prefix": k.Prefix, "expires": nil, "name": k.Name, "owner": k.Owner}
	if k.Owner != "" {
		out["uid"], out["gid"] = nil, nil
	}
	if k.Expires != 0 {
		out["expires"] = timeOrZero(k.Expires)
	}
	if k.LastUsed != 0 {
		out["last_used"] = timeOrZero(k.LastUsed)
	}
	if k.Tenant != "" {
		out["tenant"] = k.Tenant
	}
	return out
}

type keyList struct {
	target
	output
}

// Run implements the command.
func (c *keyList) Run(ctx context.Context) error {
	n := c.node()
	ks, err := n.Keys(ctx)
	if err != nil {
		return err
	}
	return c.show(each(ks, keyJSON), func() { table(keyRows(ks, c.visibleUsers(ctx))) })
}

// keyAccess says what a key allows now, given the limits of its owner if that is among users.
func keyAccess(k system.Key, users []admin.User) string {
	i := slices.IndexFunc(users, func(u admin.User) bool { return u.Name == k.Owner })
	switch {
	case i < 0:
		return accessText(k.ReadOnly)
	case !isActive(users[i]) || users[i].UID == nil:
		return "none"
	}
	return accessText(k.ReadOnly || users[i].ReadOnly)
}

func keyRows(ks []system.Key, users []admin.User) [][]string {
	rows := [][]string{{"KEY", "UID", "GID", "BUCKETS", "ACCESS", "PREFIX", "EXPIRES"}}
	for _, k := range ks {
		uid, gid := fmt.Sprint(k.UID), fmt.Sprint(k.GID)
		if k.Owner != "" {
			uid, gid = "-", "-"
		}
		buckets := cmp.Or(strings.Join(k.Buckets, ","), "all")
		expires := localTime(timeOrZero(k.Expires))
		rows = append(rows, []string{k.Access, uid, gid, buckets, keyAccess(k, users), cmp.Or(k.Prefix, "-"), expires})
	}
	rows = withTenants(rows, ks, func(k system.Key) string { return k.Tenant })
	rows = withColumn(rows, "OWNER", ks, func(k system.Key) string { return k.Owner })
	rows = withColumn(rows, "LAST USED", ks, lastUseText)
	return withColumn(rows, "NAME", ks, func(k system.Key) string { return k.Name })
}

// lastUseText returns "" if no use of the key is recorded.
func lastUseText(k system.Key) string {
	if k.LastUsed == 0 {
		return ""
	}
	return localTime(timeOrZero(k.LastUsed))
}

func accessText(readOnly bool) string {
	if readOnly {
		return "read-only"
	}
	return "read-write"
}

type keyRemove struct {
	target
	output
	Key string `arg:"" help:"The access key ID."`
}

// Run implements the command.
func (c *keyRemove) Run(ctx context.Context) error {
	keys, err := c.node().Keys(ctx)
	if err != nil {
		return err
	}
	found := slices.ContainsFunc(keys, func(k system.Key) bool { return k.Access == c.Key })
	err = c.node().RemoveKey(ctx, c.Key)
	return c.withdrawn(err, found, "no key has the ID %q; the first column of 'spokefs key list' shows the IDs", c.Key)
}
