package system

import (
	"testing"

	"github.com/spokefs/spokefs/fabric"
)

func TestSnapshotPortalGolden(t *testing.T) {
	checkAccountsGolden(t, "testdata/snapshot-portal-v1.golden")
}

func TestAnIncompleteSnapshotPortalIsRefused(t *testing.T) {
	for name, change := range map[string]func(*Portal){
		"no name":       func(p *Portal) { p.Snapshot = "" },
		"bad name":      func(p *Portal) { p.Snapshot = "a/b" },
		"no root":       func(p *Portal) { p.SnapshotRoot = 0 },
		"live root":     func(p *Portal) { p.SnapshotRoot = fabric.RootIno },
		"list of names": func(p *Portal) { p.SnapshotRoot = fabric.RootIno.In(fabric.SnapshotNames) },
		"writable":      func(p *Portal) { p.ReadOnly = false },
		"durable":       func(p *Portal) { p.DurableAtSpoke = true },
	} {
		t.Run(name, func(t *testing.T) {
			a := &accounts{t: t}
			a.createNamespace("data", 1)
			p := Portal{Name: "set", Namespace: "data", Path: "/", ReadOnly: true, Snapshot: "v3", SnapshotRoot: fabric.RootIno.In(1)}
			a.apply(fabric.OK, Command{SetPortal: new(p)})
			change(&p)
			a.apply(fabric.Invalid, Command{SetPortal: &p})
		})
	}
}
