package lent

import (
	"errors"
	"io/fs"
	"testing"
	"testing/iotest"
)

func TestABodyHasItsPartsUntilItsEnd(t *testing.T) {
	b := NewBody([]byte("abc"), nil, []byte("d"), []byte("efghi"))
	if err := iotest.TestReader(b, []byte("abcdefghi")); err != nil {
		t.Fatal(err)
	}
	b.End()
	if n, err := b.Read(make([]byte, 2)); n != 0 || !errors.Is(err, fs.ErrClosed) {
		t.Errorf("%d bytes, %v", n, err)
	}
}
