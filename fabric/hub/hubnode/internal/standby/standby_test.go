package standby

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/internal/golden"
)

func TestAStandbysAddressIsCompared(t *testing.T) {
	for _, c := range []struct {
		listen, advertise string
		warnings          int
	}{{":7070", "", 0}, {":1", "West:7070", 0}, {"0.0.0.0:707", "", 1}, {"127.0.0.1:7070", "", 1}, {":7070", "east:7070", 1}} {
		got := configWarnings(&config.Hub{Listen: c.listen, Advertise: c.advertise}, replica.Leader{Standby: "west:7070"})
		if len(got) != c.warnings {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestStandbyRecordFormat(t *testing.T) {
	p, err := json.Marshal(standbyRecord{Version: 1, ID: "0123", Promotion: 2, Plan: &promotionPlan{
		Groups: []plannedGroup{{Dir: "system", AsOf: time.Unix(1e9, 0).UTC(), Sealed: true}}, Missing: []string{"eu"}, Term: 7,
	}})
	if err != nil {
		t.Fatal(err)
	}
	golden.Format(t, "testdata/standby-v1.golden", p)
}
