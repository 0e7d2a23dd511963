package content

import (
	"testing"

	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/manifest"
)

func TestInlineContentHasTheRootThatItGetsInAPack(t *testing.T) {
	h, p := chunk.New([32]byte{1}), []byte("a small file")
	_, want := manifest.Single(h, p)
	if got := New(Config{}, h, nil, nil).Root(&namespace.Content{Inline: p}); got != want.Ref {
		t.Errorf("got %v, want %v", got, want.Ref)
	}
}
