package hubnode

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/system"
)

func TestAdvertisedAddresses(t *testing.T) {
	for _, c := range []struct{ listen, advertise, cluster, machine, spokes, peers, refusal string }{
		{listen: "10.0.0.1:70", machine: "10.0.0.1 10.0.0.2", spokes: "10.0.0.1:70"},
		{listen: "0.0.0.0:70", machine: "10.0.0.1 fd00::1", spokes: "10.0.0.1:70"},
		{listen: "[::]:70", machine: "fd00::1", spokes: "[fd00::1]:70"},
		{listen: ":70", spokes: "127.0.0.1:70"},
		{listen: ":70", advertise: "hub.test:7", machine: "10.0.0.1 10.0.0.2", spokes: "hub.test:7"},
		{listen: ":70", advertise: "0.0.0.0:7", machine: "10.0.0.1", spokes: "10.0.0.1:7"},
		{listen: ":70", cluster: "10.0.0.2:71", machine: "10.0.0.1 10.0.0.2", spokes: "10.0.0.2:70", peers: "10.0.0.2:71"},
		{listen: ":70", cluster: ":71", machine: "10.0.0.1", spokes: "10.0.0.1:70", peers: "10.0.0.1:71"},
		{listen: ":70", machine: "10.0.0.1 10.0.0.2", refusal: "hub.advertise"},
		{listen: "10.0.0.1:70", cluster: ":71", machine: "10.0.0.1 10.0.0.2", refusal: "hub.cluster"},
	} {
		var machine []netip.Addr
		for a := range strings.FieldsSeq(c.machine) {
			machine = append(machine, netip.MustParseAddr(a))
		}
		got, err := advertise(&config.Hub{Listen: c.listen, Advertise: c.advertise, Cluster: c.cluster}, machine)
		if got != (addresses{c.spokes, c.peers}) || (err != nil) != (c.refusal != "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%+v: got %+v, %v", c, got, err)
		}
	}
}

func TestTokensCarryNoWildcard(t *testing.T) {
	t.Parallel()
	cfg := hubOn(t, "")
	cfg.Listen = "0.0.0.0:7070" // the hub does not listen in this test
	o := operate(t, cfg)
	o.hub.colocated.refresh = func(context.Context) error { return nil }
	var token identity.Token
	text, err := o.admin.Token(t.Context(), admin.Join{Spoke: "west", Uses: 1, TTL: time.Minute, Grants: []system.Grant{{Namespace: "main"}}})
	if err == nil {
		token, err = identity.ParseToken(text)
	}
	if err != nil && !strings.Contains(err.Error(), "hub.advertise") || err == nil && (isWildcard(token.Hub) || !strings.HasSuffix(token.Hub, ":7070")) {
		t.Errorf("the token is for %q: %v", token.Hub, err)
	}
}
