package survey

import (
	"slices"
	"testing"

	"github.com/spokefs/spokefs/internal/golden"
)

func TestAListSurvivesItsEncoding(t *testing.T) {
	files := []File{{Ino: 2}, {Ino: 300, Used: 5 << 30, Version: 0xdeadbeef}}
	list := Encode(files)
	golden.Format(t, "testdata/list-v1.golden", list)
	if got, err := Decode(list); err != nil || !slices.Equal(got, files) {
		t.Errorf("got %v, %v", got, err)
	}
	for n := len(Encode(files[:1])) + 1; n < len(list); n++ {
		if got, err := Decode(list[:n]); err == nil {
			t.Errorf("the first %d bytes pass as %v", n, got)
		}
	}
}
