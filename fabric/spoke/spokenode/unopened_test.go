package spokenode

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/spokefs/spokefs/cmd/spokefs/machine"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/system"
)

func TestANamespaceThatNeverOpensIsReportedAndPassedOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg, err := config.Parse("test", fmt.Appendf(nil, "[spoke]\ndata = %q\ncache = '64MiB'\n", t.TempDir()))
		if err != nil {
			t.Fatal(err)
		}
		asked := map[string]*atomic.Bool{"first": {}, "second": {}}
		deps := Deps{Host: machine.Host(slog.New(slog.DiscardHandler))}
		n, err := Open(*cfg.Spoke, func(name string) spoke.Connector { return leaderless{asked[name]} }, deps)
		if err != nil {
			t.Fatal(err)
		}
		defer n.Close(t.Context())
		reported := func() bool {
			var s admin.Status
			n.Describe(&s)
			return slices.ContainsFunc(s.Waiting, func(w admin.Waiting) bool {
				return w.For == "namespace first to open" && w.Stalled >= sessionPatience
			})
		}
		err = n.Serve(t.Context(), system.Site{Grants: []system.Grant{{Namespace: "first"}, {Namespace: "second"}}})
		if !errors.Is(err, errNoSession) || !asked["second"].Load() || !reported() {
			t.Errorf("second asked: %v, first reported: %v: %v", asked["second"].Load(), reported(), err)
		}
		if err := n.Serve(t.Context(), system.Site{}); err != nil || reported() {
			t.Errorf("the finding outlasts the grant: %v", err)
		}
	})
}
