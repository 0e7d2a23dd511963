package dirty

import (
	"reflect"
	"testing"

	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/golden"
	"github.com/spokefs/spokefs/storage"
)

func TestBaseNoteFormat(t *testing.T) {
	var all []byte
	for _, content := range []namespace.Content{
		{},
		{Inline: []byte{}},
		{Size: 3, Used: 3, Inline: []byte("old")},
		{Size: 1 << 20, Used: 1 << 19, Root: storage.Ref{Sum: [32]byte{1, 2}, Len: 70}},
	} {
		note := &Note{History: 5, Iver: 9, Content: content, Identity: Identity{"/d/f", Access{1000, 100, 0o640}}}
		p := note.Encode()
		if got := DecodeNote(p); !reflect.DeepEqual(got, note) {
			t.Errorf("got %+v, want %+v", got, note)
		}
		for size := range len(p) - len(note.Path) {
			if DecodeNote(p[:size]) != nil {
				t.Errorf("accepted %d of %d bytes", size, len(p))
			}
		}
		all = append(all, p...)
	}
	golden.Format(t, "testdata/base-note-v1.golden", all)
}
