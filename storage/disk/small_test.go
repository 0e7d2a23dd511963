package disk

import (
	"bytes"
	"testing"
)

func TestSmallFiles(t *testing.T) {
	dir := NewMem()
	if p, err := ReadFile(dir, "f"); p != nil || err != nil {
		t.Errorf("a missing file: %q, %v", p, err)
	}
	for _, want := range [][]byte{bytes.Repeat([]byte("x"), 200_000), []byte("shorter")} {
		if err := WriteFile(dir, "f", want); err != nil {
			t.Fatal(err)
		}
		if got, err := ReadFile(dir, "f"); err != nil || !bytes.Equal(got, want) {
			t.Errorf("read %d of %d bytes: %v", len(got), len(want), err)
		}
	}
}
