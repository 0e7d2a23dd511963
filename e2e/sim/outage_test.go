package sim

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke"
)

// outage is a cut of the first spoke's link, and what happens meanwhile.
type outage struct {
	length    time.Duration
	out, back bool
	elections int
	changed   bool // another site replaces the file that the spoke has cached
}

// A spoke serves again soon after any outage, even if no other site wants anything from it. The seeds of TestSim cannot show
// that: their busy sites wait for a stuck session, which ends it.
func TestASpokeReturnsToAnIdleHub(t *testing.T) {
	for _, length := range []time.Duration{rights.DefaultLease / 2, 5 * rights.DefaultLease} {
		for _, ways := range [][2]bool{{true, true}, {true, false}, {false, true}} {
			for elections := range 3 {
				for _, changed := range []bool{false, true} {
					o := outage{length, ways[0], ways[1], elections, changed}
					t.Run(fmt.Sprint(length, ways, elections, changed), func(t *testing.T) { calm(t, 2, spoke.Config{}, o.run) })
				}
			}
		}
	}
}

func (o outage) run(t *testing.T, w *world, sites []fabric.FS) {
	var latest string
	write := func(site int, text string) {
		ctx, cancel := context.WithTimeout(w.ctx, 3*rights.DefaultLease)
		defer cancel()
		latest = text
		if err := fsutil.ReplaceFile(ctx, sites[site], "f", strings.NewReader(text)); err != nil {
			t.Fatalf("site %d writes %q: %v", site, text, err)
		}
	}
	read := func(site int) {
		ctx, cancel := context.WithTimeout(w.ctx, rights.DefaultLease)
		defer cancel()
		var got strings.Builder
		if err := fsutil.ReadFile(ctx, sites[site], "f", &got); err != nil || got.String() != latest {
			t.Fatalf("site %d reads %q, want %q: %v", site, got.String(), latest, err)
		}
	}
	write(1, "before")
	read(0)
	w.nodes[0].link.cut(o.out, o.back)
	for i := range o.elections {
		pause(w.ctx, time.Second)
		w.hubs.group.Elect(i + 1)
	}
	pause(w.ctx, o.length)
	if o.changed {
		write(1, "during")
	}
	w.nodes[0].link.cut(false, false)
	pause(w.ctx, rights.DefaultLease)
	// A change comes first. It needs a lease, whereas a read could learn of the new leader from its grant.
	ctx, cancel := context.WithTimeout(w.ctx, time.Second)
	defer cancel()
	if _, _, err := sites[0].Make(ctx, fabric.RootIno, "d", fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o755}); err != nil {
		t.Fatal("the first change after the outage:", err)
	}
	read(0)
	write(0, "after")
	read(1)
}
