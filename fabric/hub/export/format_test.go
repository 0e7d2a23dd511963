package export

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/golden"
	"github.com/spokefs/spokefs/storage"
)

func TestObjectsAreAsWritten(t *testing.T) {
	f := &file{key: "d/f"}
	f.Attr = fabric.Attr{Ino: 7, Type: fabric.TypeFile, Mode: 0o4750, UID: 1, GID: 2, Size: 3, Iver: 4, Mtime: 1767323045000000006, Ctime: 8}
	var text strings.Builder
	for _, kind := range []string{"s3", "gcs", "azure"} {
		b := &bucket{at: storage.Location{Kind: kind, Prefix: "p/"}, owner: NewOwner(9, "/top", false)}
		h := b.header(f, make([]byte, 16), "")
		fmt.Fprintln(&text, kind, h.Key, h.Metadata)
	}
	golden.Format(t, "testdata/objects-v1.golden", []byte(text.String()))
}

func TestKeysThatAStoreCannotHave(t *testing.T) {
	for key, refusedBy := range map[string]string{
		"a b/é+%?#.txt": "", strings.Repeat("x", maxKey): "", strings.Repeat("x", maxKey+1): "s3 gcs azure", "\xff": "s3 gcs azure",
		"a\nb": "gcs azure", `a\b`: "azure", "a./b": "azure", "a.": "azure", strings.Repeat("a/", 254): "azure",
	} {
		for _, kind := range []string{"s3", "gcs", "azure"} {
			if err := CheckKey(kind, key); (err != nil) != strings.Contains(refusedBy, kind) {
				t.Errorf("%.20q in %s: %v", key, kind, err)
			}
		}
	}
}

func TestEveryObjectFitsIntoItsParts(t *testing.T) {
	for _, size := range []int64{1, maxParts * pieceSize, maxParts*pieceSize + 1, maxObject} {
		if part := partSize(size); part*maxParts < size || (part-pieceSize)*maxParts >= size {
			t.Errorf("%d bytes go in parts of %d", size, part)
		}
	}
}
