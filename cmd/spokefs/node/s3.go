package node

import (
	"errors"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/spokenode"
	"github.com/spokefs/spokefs/protocols/s3"
)

// s3Keys implements s3.Keys with the keys of a spoke node.
type s3Keys struct{ node *spokenode.Node }

// Key implements s3.Keys.
func (s s3Keys) Key(access string) (s3.Key, bool) {
	k, ok := s.node.Key(access)
	return s3.Key{Access: k.Access, Secret: k.Secret, UID: k.UID, GID: k.GID, Buckets: k.Buckets}, ok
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
	f.run("S3", s3.New(s3.Config{Listen: addr, Region: cfg.Region, Meter: f.meter}, p.spoke.Site, s3Keys{p.spoke}, buckets).Run)
	f.addEndpoint(admin.Endpoint{Protocol: "s3", Address: "http://" + addr})
	return nil
}
