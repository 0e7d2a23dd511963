package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/spokefs/spokefs/fabric/access/keyuse"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/internal/tlsfiles"
	"github.com/spokefs/spokefs/protocols/s3"
)

// s3Keys implements s3.Keys with the keys of a spoke node.
type s3Keys struct {
	*keyuse.Recorder
	node *spokenode.Node
}

// Key implements s3.Keys.
func (s s3Keys) Key(access string) (s3.Key, bool) {
	k, ok := s.node.Key(access)
	out := s3.Key{Access: k.Access, Secret: k.Secret, UID: k.UID, GID: k.GID, Groups: k.Groups, Owner: k.Owner,
		Buckets: k.Buckets, ReadOnly: k.ReadOnly, Prefix: k.Prefix, Tenant: k.Tenant, Namespaces: k.Namespaces}
	if k.Expires != 0 {
		out.Expires = time.Unix(0, int64(k.Expires))
	}
	return out, ok
}

// startS3 serves S3 if it is configured.
func (p *Process) startS3(spoke config.Spoke) error {
	cfg, f := spoke.S3, p.frontEnds
	var buckets s3.Buckets
	if cfg.BucketsIn != "" {
		if p.hub == nil {
			return errors.New("spoke.s3.buckets_in is allowed only in a hub's config file")
		}
		buckets = bucketsIn{p, cfg.BucketsIn}
	}
	if cfg.Listen == "" {
		return nil
	}
	addr, err := withFixedPort(cfg.Listen)
	if err != nil {
		return err
	}
	server := s3.Config{Listen: addr, Region: cfg.Region, Domain: cfg.Domain, Meter: f.meter, Log: p.log}
	server.Readers = f.mountable
	uses := keyuse.NewRecorder(time.Now)
	scheme := "http://"
	if cfg.UploadExpiry != nil {
		server.UploadExpiry = cmp.Or(cfg.UploadExpiry.Duration, -1)
	}
	if cfg.CertFile != "" {
		pair, err := tlsfiles.Open(cfg.CertFile, cfg.KeyFile, p.log)
		if err != nil {
			return fmt.Errorf("spoke.s3: %w", err)
		}
		server.TLS, scheme = pair.Config(), "https://"
	}
	f.run("S3", s3.New(server, p.spoke.Site, s3Keys{uses, p.spoke}, buckets).Run)
	f.done.Go(func() { p.reportKeyUses(f.ctx, uses) })
	f.addEndpoint(admin.Endpoint{Protocol: "s3", Address: scheme + addr})
	return nil
}

// reportKeyUses passes uses on to the hub until ctx ends. They wait while the hub is away.
func (p *Process) reportKeyUses(ctx context.Context, uses *keyuse.Recorder) {
	send := func(ctx context.Context, report keyuse.Report) error {
		message, err := json.Marshal(report)
		if err != nil {
			return err
		}
		return p.frontEndHub().RecordKeyUses(ctx, message)
	}
	for retry.Sleep(ctx, refreshEvery) {
		if err := uses.Flush(ctx, send); err != nil {
			p.log.Debug("cannot report the use of S3 keys", "err", err)
		}
	}
}
