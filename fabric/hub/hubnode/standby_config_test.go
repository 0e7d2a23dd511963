package hubnode

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/standby"
)

func TestMistakesShowBeforeAPromotion(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	east, west := twoRegions(t, "")
	oldKey, newKey := strings.Repeat("1", 64)+"\n", strings.Repeat("2", 64)+"\n"
	setKeys := func(r *region, keys string) {
		path := r.cfg.Hub.Encryption.KeyFile
		must(t, os.WriteFile(path+".new", []byte(keys), 0o600))
		must(t, os.Rename(path+".new", path))
	}
	for _, r := range []*region{east, west} {
		r.cfg.Hub.Encryption.KeyFile = filepath.Join(t.TempDir(), "master")
		setKeys(r, oldKey)
	}
	west.cfg.Hub.Lease.Duration = 20 * time.Second
	east.startWithMain(t)
	awaitShipped(t, 2, east.testNode)

	if _, err := Restore(ctx, *east.cfg.Hub, "", thisMachine); !strings.Contains(fmt.Sprint(err), "promote it") {
		t.Errorf("a restore of a hub with a standby: %v", err)
	}
	west.refused(t, "'hub standby'")
	west.follow(t)
	if got := fmt.Sprint(west.plan(t, 2).Warnings); got != "[hub.lease is 5s at the hub, but 20s at the standby]" {
		t.Errorf("the warnings are %s", got)
	}
	otherDomain := *west.cfg.Hub
	otherDomain.Domain = "other"
	if _, _, err := VerifyStandby(ctx, otherDomain, thisMachine); !strings.Contains(fmt.Sprint(err), "hub.domain") {
		t.Errorf("a drill with another domain: %v", err)
	}

	setKeys(east, newKey+oldKey)
	must(t, east.Rotate(ctx, admin.Rotation{}))
	eventually(t, "the hub hears of the missing key", func() bool { return strings.Contains(east.status().Standby.ReportError, "master key") })
	setKeys(west, newKey+oldKey)
	west.plan(t, 2)
}

func TestAStandbyThatHasJustStoppedIsNotPromoted(t *testing.T) {
	t.Parallel()
	east, west := twoRegions(t, "")
	east.startWithMain(t)
	t.Run("while it runs", func(t *testing.T) {
		west.follow(t)
		west.plan(t, 2)
	})
	hurried, now := thisMachine, time.Now()
	hurried.Now = func() time.Time {
		now = now.Add(standby.ReportLife / 10)
		return now
	}
	if _, err := PlanPromotion(t.Context(), *west.cfg.Hub, hurried); !strings.Contains(fmt.Sprint(err), "no standby") {
		t.Errorf("got %v", err)
	}
}
