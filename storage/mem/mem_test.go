package mem_test

import (
	"testing"

	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/mem"
	"github.com/spokefs/spokefs/storage/storagetest"
	"github.com/spokefs/spokefs/storage/transfer"
)

func TestBlobs(t *testing.T) {
	storagetest.Blobs(t, func(_ *testing.T, h *chunk.Hasher) transfer.Blobs { return mem.New(h) })
}
