package disk

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

// Whether or not the file system allows it, neighbours that share a block keep their bytes.
func TestWritesPastThePageCacheNeedNoAlignment(t *testing.T) {
	dir, err := OS(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	f, err := dir.Open("f", CreateNew)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	want := make([]byte, 1<<20)
	rand.NewChaCha8([32]byte{}).Read(want)
	for _, r := range [][2]int{{300_001, 700_000}, {0, 8192}, {700_000, 1 << 20}, {8192, 8200}, {8200, 300_001}} {
		part := want[r[0]:r[1]]
		if !WriteUncached(f, int64(r[0]), part[:5], part[5:]) {
			f.WriteAt(part, int64(r[0]))
		}
	}
	got := make([]byte, len(want)+1)
	if n, _ := f.ReadAt(got, 0); !bytes.Equal(got[:n], want) {
		t.Errorf("the file has %d other bytes", n)
	}
}
