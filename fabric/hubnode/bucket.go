package hubnode

import (
	"context"

	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/storage"
)

// openDecrypted opens the bucket of a stopped hub, decrypting it if necessary. It writes nothing.
func openDecrypted(ctx context.Context, c config.Hub, host host.Host) (storage.Bucket, error) {
	stored, err := host.OpenBucket(ctx, c.Bucket)
	if err != nil {
		return nil, err
	}
	return unlockBucket(ctx, c.Encryption, stored, host)
}
