package dirty

import (
	"testing"

	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/manifest"
)

// The hub may move inline data into a pack while a spoke has unpublished writes over it. That must not count as another
// site's change, or the writes would be parked.
func TestPackedContentIsTheSame(t *testing.T) {
	h := chunk.New([32]byte{1})
	_, root := manifest.Single(h, []byte("same"))
	packed := &namespace.Content{Size: 4, Root: root.Ref}
	for text, want := range map[string]bool{"same": true, "sane": false} {
		inline := &namespace.Content{Size: 4, Inline: []byte(text)}
		if SameContent(h, inline, packed) != want || SameContent(h, packed, inline) != want {
			t.Errorf("%q: want %v", text, want)
		}
	}
}
