package node

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/s3"
)

// SourceConfig says how to reach a bucket that is imported from. The fields are those of BucketConfig.
type SourceConfig struct {
	Bucket      string `toml:"bucket"`
	Endpoint    string `toml:"endpoint"`
	Region      string `toml:"region"`
	Credentials string `toml:"credentials"`
}

func (c *SourceConfig) validate() error {
	if c.Bucket == "" {
		return errors.New("hub.source.bucket: the name of the S3 bucket is needed")
	}
	if c.Credentials == "" {
		return nil
	}
	return checkSecret("hub.source.credentials", c.Credentials)
}

// source says how to reach a bucket: as its entry has it, else like the hub's own.
func (c *HubConfig) source(bucket string) SourceConfig {
	for _, s := range c.Sources {
		if s.Bucket == bucket {
			return s
		}
	}
	return SourceConfig{Bucket: bucket, Endpoint: c.Bucket.Endpoint, Region: c.Bucket.Region, Credentials: c.Bucket.Credentials}
}

// overlaps says whether an import would take in the hub's own objects, among which are the backups with
// the keys of all namespaces.
func (c *HubConfig) overlaps(s *namespace.ImportSpec) bool {
	own := strings.TrimPrefix(strings.Trim(c.Bucket.Prefix, "/")+"/", "/")
	return c.Bucket.Kind == "s3" && s.Bucket == c.Bucket.Bucket && c.source(s.Bucket).Endpoint == c.Bucket.Endpoint &&
		(strings.HasPrefix(own, s.Prefix) || strings.HasPrefix(s.Prefix, own))
}

// source gives the client of a bucket that is imported from, made when it is first wanted.
func (h *Hub) source(bucket string) (storage.Source, error) {
	if src, ok := h.sources.Load(bucket); ok {
		return src.(storage.Source), nil
	}
	c := h.cfg.source(bucket)
	b, err := s3.New(h.ctx, s3.Config{Bucket: bucket, Endpoint: c.Endpoint, Region: c.Region, CredentialsFile: c.Credentials})
	if err != nil {
		return nil, err
	}
	src := b.Source()
	h.sources.Store(bucket, src)
	return src, nil
}

// Import implements admin.Node.
func (p *Process) Import(ctx context.Context, r admin.ImportRequest) error {
	s, err := p.led(ctx, "import", r.Namespace)
	if err != nil {
		return err
	}
	what := fmt.Sprintf("import of s3://%s/%s to /%s", r.Spec.Bucket, r.Spec.Prefix, r.Spec.Path)
	switch {
	case r.Pause:
		return named(what, s.engine.PauseImport(ctx, r.Spec.ID()))
	case p.hub.cfg.overlaps(&r.Spec):
		return &fabric.Error{Op: what, Code: fabric.Invalid, Err: errors.New("the hub keeps its own objects there")}
	}
	return named(what, s.engine.StartImport(ctx, r.Spec))
}

// Imports implements admin.Node.
func (p *Process) Imports(ctx context.Context, ns string) ([]namespace.Import, error) {
	s, err := p.served(ctx, "list imports", ns)
	if err != nil {
		return nil, err
	}
	return s.engine.Imports(), nil
}
