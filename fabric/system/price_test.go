package system

import (
	"bytes"
	"os"
	"testing"

	"github.com/spokefs/spokefs/fabric"
)

func TestEgressPrice(t *testing.T) {
	golden, err := os.ReadFile("testdata/price-v1.golden")
	var c Command
	if err != nil || decode(golden, &c) != nil || !bytes.Equal(c.Encode(), bytes.TrimSpace(golden)) {
		t.Fatalf("the golden command became %s: %v", c.Encode(), err)
	}
	a := &accounts{t: t}
	a.apply(fabric.OK, c)
	for _, bad := range []EgressPrice{{-1, "USD"}, {1e7, "USD"}, {1, ""}, {1, "usd"}, {1, "U$D"}, {1, "EURO"}} {
		a.apply(fabric.Invalid, Command{SetEgressPrice: &bad})
	}
	if got := GetEgressPrice(a); got != (EgressPrice{0.09, "USD"}) {
		t.Errorf("got %+v", got)
	}
}
