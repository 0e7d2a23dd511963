package machine

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/azure"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/folder"
	"github.com/spokefs/spokefs/storage/gcs"
	"github.com/spokefs/spokefs/storage/objectstore"
	"github.com/spokefs/spokefs/storage/plain"
	"github.com/spokefs/spokefs/storage/s3"
)

// openBucket opens the bucket of a hub.
func openBucket(ctx context.Context, c config.Bucket) (storage.Bucket, error) {
	switch c.Kind {
	case "folder":
		dir, err := disk.OS(c.Path)
		if err != nil {
			return nil, err
		}
		return folder.New(dir)
	case "gcs":
		return objectstore.NewBucket(gcs.New(gcs.Config{Bucket: c.Bucket, Endpoint: c.Endpoint, CredentialsFile: c.Credentials}),
			c.Prefix), nil
	case "azure":
		return objectstore.NewBucket(azure.New(azure.Config{
			Container: c.Bucket, Endpoint: c.Endpoint, CredentialsFile: c.Credentials,
		}), c.Prefix), nil
	}
	return s3.New(ctx, s3.Config{Endpoint: c.Endpoint, Bucket: c.Bucket, Prefix: c.Prefix, Region: c.Region, Addressing: c.Addressing,
		CredentialsFile: c.Credentials, SSE: c.SSE, SSEKey: c.SSEKey})
}

// openSource opens a bucket that is imported.
func openSource(ctx context.Context, c config.Source) (storage.Source, error) {
	l := storage.SourceLocation(c.Bucket, "")
	switch l.Kind {
	case "gcs":
		return objectstore.NewPlain(gcs.New(gcs.Config{
			Bucket: l.Bucket, Endpoint: c.Endpoint, CredentialsFile: c.Credentials, Anonymous: c.Anonymous,
		})), nil
	case "azure":
		return objectstore.NewPlain(azure.New(azure.Config{
			Container: l.Bucket, Endpoint: c.Endpoint, CredentialsFile: c.Credentials, Anonymous: c.Anonymous,
		})), nil
	}
	b, err := s3.New(ctx, s3.Config{
		Bucket: l.Bucket, Endpoint: c.Endpoint, Region: c.Region, Addressing: c.Addressing,
		CredentialsFile: c.Credentials, Anonymous: c.Anonymous, RequesterPays: c.RequesterPays,
	})
	if err != nil {
		return nil, err
	}
	return b.Plain(), nil
}

// partTimeout bounds one request of an export, whose parts may be large and share a slow link.
const partTimeout = 15 * time.Minute

// openTarget opens a bucket that is exported to.
func openTarget(ctx context.Context, c config.Bucket) (plain.Store, error) {
	switch c.Kind {
	case "gcs":
		return objectstore.NewPlain(gcs.New(gcs.Config{Bucket: c.Bucket, Endpoint: c.Endpoint, CredentialsFile: c.Credentials})), nil
	case "azure":
		return objectstore.NewPlain(azure.New(azure.Config{Container: c.Bucket, Endpoint: c.Endpoint, CredentialsFile: c.Credentials})), nil
	}
	b, err := s3.New(ctx, s3.Config{
		Bucket: c.Bucket, Endpoint: c.Endpoint, Region: c.Region, Addressing: c.Addressing, CredentialsFile: c.Credentials,
		SSE: c.SSE, SSEKey: c.SSEKey, Timeout: partTimeout,
	})
	if err != nil {
		return nil, err
	}
	return b.Plain(), nil
}
