package hubnode

import (
	"context"

	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/storage"
)

// openPlain opens the plain text of the bucket of a hub that does not run. It writes nothing.
func openPlain(ctx context.Context, c config.Hub, host host.Host) (storage.Bucket, error) {
	stored, err := host.OpenBucket(ctx, c.Bucket)
	if err != nil {
		return nil, err
	}
	return unlockBucket(ctx, c.Encryption, stored)
}
