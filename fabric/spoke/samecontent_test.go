package spoke

import (
	"testing"

	"github.com/spokefs/spokefs/fabric/manifest"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage/chunk"
)

// Else what is written over a file that the hub drains meanwhile would be parked.
func TestDrainedContentIsTheSame(t *testing.T) {
	s := &env{hasher: chunk.New([32]byte{1})}
	_, root := manifest.Single(s.hasher, []byte("same"))
	drained := &namespace.Content{Size: 4, Root: root.Ref}
	for text, want := range map[string]bool{"same": true, "sane": false} {
		inline := &namespace.Content{Size: 4, Inline: []byte(text)}
		if s.sameContent(inline, drained) != want || s.sameContent(drained, inline) != want {
			t.Errorf("%q: want %v", text, want)
		}
	}
}
