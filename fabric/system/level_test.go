package system

import (
	"bytes"
	"os"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// The golden file has one command a line: an old node, a raise that it holds up, its upgrade, the raise, its way
// back, and a grant with limits of a namespace that is not there.
func TestLevelOnlyRises(t *testing.T) {
	p, err := os.ReadFile("testdata/level-v1.golden")
	if err != nil {
		t.Fatal(err)
	}
	var v kv.Mem
	lines := bytes.Fields(p)
	for i, want := range []fabric.Code{fabric.OK, fabric.Unsupported, fabric.OK, fabric.OK, fabric.Unsupported, fabric.NotExist} {
		var c Command
		if err := decode(lines[i], &c); err != nil || !bytes.Equal(c.Encode(), lines[i]) {
			t.Errorf("line %d is now %s: %v", i+1, c.Encode(), err)
		}
		if r, _ := DecodeResult(Apply(&v, 1, lines[i])); r.Code != want || Level(&v) != uint32(2+i/3) {
			t.Errorf("line %d: %+v at level %d", i+1, r, Level(&v))
		}
	}
}

func TestDelegationsGolden(t *testing.T) {
	checkAccountsGolden(t, "testdata/delegations-v1.golden")
}
