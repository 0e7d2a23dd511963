package spoke

import (
	"context"
	"errors"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/internal/wanlimit"
	"github.com/spokefs/spokefs/storage"
)

// upload stores a version at the hub. It waits for the parts of the base that it has to fetch, just as it waits
// for the hub to take the new blobs.
func (s *Spoke) upload(ctx context.Context, v *content.Version, put content.Putter) (c namespace.Content, err error) {
	ctx = wanlimit.Essential(ctx)
	err = s.refetch(ctx, 0, func() (err error) {
		c, err = s.content.Upload(ctx, v, put)
		return err
	})
	return c, err
}

// putNow is the Putter for a file that somebody waits for.
func (s *Spoke) putNow(ctx context.Context, blobs []storage.Blob, _ bool) error {
	return s.putBlobs(ctx, blobs)
}

// putBlobs uploads the blobs that the hub lacks, and retries while it is unavailable.
func (s *Spoke) putBlobs(ctx context.Context, blobs []storage.Blob) error {
	var pause time.Duration
	for {
		err := s.tryPutBlobs(ctx, blobs)
		if err == nil {
			s.flusher.stored.Add(1)
		}
		if err == nil || !errors.Is(err, storage.ErrUnavailable) && fabric.CodeOf(err) != fabric.Unavailable {
			return err
		}
		if !backoff(ctx, &pause) {
			return err
		}
	}
}

func (s *Spoke) tryPutBlobs(ctx context.Context, blobs []storage.Blob) error {
	ss, err := s.session(ctx)
	if err != nil {
		return err
	}
	return storage.PutMissing(ctx, ss.link.Blobs, blobs)
}
