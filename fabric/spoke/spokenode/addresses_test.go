package spokenode

import (
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/golden"
	"github.com/spokefs/spokefs/storage/disk"
)

// A node restarts after each announcement, with and without a hub in its config file.
func TestAddressesFollowPromotions(t *testing.T) {
	steps := []struct {
		site           system.Site
		joined, config string
	}{
		{system.Site{Standby: "west"}, "east west", "lb west"},
		{system.Site{Proof: "1"}, "west east", "west lb"},
		{system.Site{Standby: "west", Hubs: []string{"e1", "e2"}}, "west east", "west lb"}, // the old hub's answer is late
		{system.Site{Proof: "1", Standby: "north", Hubs: []string{"w1", "w2"}}, "w1 w2 north", "w1 w2 lb north"},
		{system.Site{Proof: "2", Standby: "west"}, "north w1 w2 west", "north w1 lb west"},
	}
	for _, configured := range [][]string{nil, {"lb"}} {
		dir := disk.NewMem()
		if err := disk.WriteFile(dir, "hub", []byte("east")); err != nil {
			t.Fatal(err)
		}
		for i, step := range steps {
			old, _ := loadHubAddresses(dir, configured)
			if err := old.after(&step.site).save(dir, old); err != nil {
				t.Fatal(err)
			}
			want := step.joined
			if configured != nil {
				want = step.config
			}
			if now, err := loadHubAddresses(dir, configured); err != nil || strings.Join(now.all(), " ") != want {
				t.Errorf("step %d: got %v, %v, want %s", i, now.all(), err, want)
			}
		}
		p, _ := disk.ReadFile(dir, "standby")
		golden.Format(t, "testdata/standby-v1.golden", p)
	}
}
