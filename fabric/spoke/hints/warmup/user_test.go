package warmup

import (
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
)

func TestBadHoldersAreRefused(t *testing.T) {
	for want, r := range map[string]admin.WarmRequest{
		"got 0":           {Holder: &admin.Holder{}},
		"got 129":         {Holder: &admin.Holder{Name: strings.Repeat("a", 129)}},
		"got 1025":        {Holder: &admin.Holder{Name: "a", Groups: make([]uint32, 1025)}},
		"takes no holder": {Holder: &admin.Holder{Name: "a"}, Pin: true},
	} {
		if err := validate(r); fabric.CodeOf(err) != fabric.Invalid || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
