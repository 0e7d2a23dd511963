package state4

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/internal/golden"
)

func TestClientIDFormat(t *testing.T) {
	var text strings.Builder
	exchange := func(what, addr string, boot uint32, former uint64) uint64 {
		id := Identity{Addr: netip.MustParseAddr(addr), Owner: "Linux NFSv4.2 node7", Verifier: 0x0102030405060708}
		tb := New(Limits{Lease: lease, Clients: 1}, boot)
		c := tb.clients[ok(tb.Exchange(id, false, former)).ID]
		fmt.Fprintf(&text, "%s: from %s, former ID %016x, ID %016x, home %s\n", what, addr, former, c.ID, c.Machine.Home)
		return c.ID
	}
	first := exchange("first", "192.0.2.7", 0x11112222, 0)
	exchange("first", "2001:db8::7", 0x11112222, 0)
	exchange("returning", "198.51.100.9", 0x33334444, first)
	exchange("of release 0.4.0", "192.0.2.7", 0x33334444, 0x5555666677778888)
	golden.Format(t, "testdata/client-id-v1.golden", []byte(text.String()))
}
