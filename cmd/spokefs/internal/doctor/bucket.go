package doctor

import (
	"context"
	"encoding/hex"
	"errors"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/pack"
)

// bucketTimeout bounds all requests to a bucket together.
const bucketTimeout = time.Minute

func gatherBucket(ctx context.Context, cfg config.Hub, h host.Host) *Bucket {
	ctx, cancel := context.WithTimeout(ctx, bucketTimeout)
	defer cancel()
	b := &Bucket{AllowOverwrites: cfg.Bucket.AllowOverwrites, Cluster: readText(cfg.Data, "cluster")}
	if u, err := url.Parse(cfg.Bucket.Endpoint); err == nil && u.Host != "" {
		b.PlainHTTP = u.Scheme == "http" && u.Hostname() != "localhost" && !net.ParseIP(u.Hostname()).IsLoopback()
		b.ClockSkew = clockSkew(ctx, u.Scheme+"://"+u.Host, h)
	}
	store, err := h.OpenBucket(ctx, cfg.Bucket)
	if err != nil {
		b.Failed, b.Error = "opening the bucket", err.Error()
		return b
	}
	// The hub keeps its own probes under this prefix, so a policy that admits the hub admits this key.
	if b.Failed, err = b.probe(ctx, store, "claims/probe-"+hex.EncodeToString(h.RandomBytes("probe", 16))); err != nil {
		b.Error = err.Error()
		return b
	}
	if b.Owner, err = pack.OwnerOf(ctx, store); err == nil {
		_, err = hubnode.Backups(ctx, cfg, h) // this needs the master key
		b.KeyError = text(err)
	} else if !errors.Is(err, storage.ErrNotExist) {
		b.Failed, b.Error = "reading "+pack.OwnerKey, err.Error()
	}
	return b
}

// probe takes one object through its life. On an error it also names the request that failed.
func (b *Bucket) probe(ctx context.Context, store storage.Bucket, key string) (failed string, err error) {
	const content = "0123456789"
	if err := store.Put(ctx, key, []byte(content)); err != nil {
		return "PUT", err
	}
	defer func() {
		if err != nil {
			store.Delete(ctx, key) // a leftover probe is harmless
		}
	}()
	part, start := make([]byte, 4), time.Now()
	if err := store.Get(ctx, key, 3, part); err != nil {
		return "GET", err
	}
	b.Latency, b.WrongRange = time.Since(start), string(part) != content[3:7]
	if err := store.Put(ctx, key, []byte("other")); err == nil {
		b.Overwrites = true
	} else if !errors.Is(err, storage.ErrExist) {
		return "a conditional PUT", err
	}
	b.NotListed = true
	for object, err := range store.List(ctx, key, "") {
		if err != nil {
			return "LIST", err
		}
		b.NotListed = b.NotListed && object.Key != key
	}
	if err := store.Delete(ctx, key); err != nil {
		return "DELETE", err
	}
	if _, err := store.Size(ctx, key); err == nil {
		b.NotDeleted = true
	} else if !errors.Is(err, storage.ErrNotExist) {
		return "HEAD", err
	}
	return "", nil
}

// clockSkew compares this machine's clock with the Date header of a server, which even a refusal has.
func clockSkew(ctx context.Context, server string, h host.Host) *time.Duration {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodHead, server, nil)
	if err != nil {
		return nil
	}
	resp, err := http.DefaultTransport.RoundTrip(req) // follows no redirect
	if err != nil {
		return nil
	}
	resp.Body.Close()
	date, err := http.ParseTime(resp.Header.Get("Date"))
	if err != nil {
		return nil
	}
	return new(h.Now().Sub(date))
}
