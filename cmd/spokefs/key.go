package main

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/spokefs/spokefs/fabric/system"
)

type keyCmd struct {
	Create keyCreate `cmd:"" help:"Create an S3 key and print its secret, once."`
	List   keyList   `cmd:"" help:"List the S3 keys, without secrets."`
	Remove keyRemove `cmd:"" help:"Remove an S3 key."`
}

type keyCreate struct {
	target
	output
	UID     uint32   `help:"POSIX user ID for requests signed with this key." default:"65534"`
	GID     uint32   `help:"POSIX group ID for requests signed with this key." default:"65534"`
	Buckets []string `help:"Portals that the key may use. Default: all."`
}

// Run implements the command.
func (c *keyCreate) Run(ctx context.Context) error {
	k := newKey()
	k.UID, k.GID, k.Buckets = c.UID, c.GID, trimmed(c.Buckets)
	if err := c.node().SetKey(ctx, k); err != nil {
		return err
	}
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

type keyList struct {
	target
	output
}

// Run implements the command.
func (c *keyList) Run(ctx context.Context) error {
	ks, err := c.node().Keys(ctx)
	if err != nil {
		return err
	}
	rows := [][]string{{"KEY", "UID", "GID", "BUCKETS"}}
	for _, k := range ks {
		buckets := "all"
		if len(k.Buckets) > 0 {
			buckets = strings.Join(k.Buckets, ",")
		}
		rows = append(rows, []string{k.Access, fmt.Sprint(k.UID), fmt.Sprint(k.GID), buckets})
	}
	return c.show(each(ks, keyJSON), func() { table(rows) })
}

type keyRemove struct {
	target
	output
	Key string `arg:"" help:"The access key ID."`
}

// Run implements the command.
func (c *keyRemove) Run(ctx context.Context) error { return c.done(c.node().RemoveKey(ctx, c.Key)) }
