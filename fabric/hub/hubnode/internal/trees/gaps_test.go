package trees

import (
	"fmt"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
)

func TestASnapshotNamesTheNodesThatItHasNotHeard(t *testing.T) {
	v, alive, held := &kv.Mem{}, fabric.SessionID{1}, fabric.SessionID{2}
	epoch := namespace.Apply(v, 1, namespace.Command{Ops: []namespace.Op{
		&namespace.Init{Info: namespace.Info{Name: "n"}},
		&namespace.OpenSession{ID: held, Node: "held"}, &namespace.OpenSession{ID: alive, Node: "alive"},
	}}).Ops[1].Epoch
	root := []fabric.Ino{fabric.RootIno}
	for _, c := range []namespace.Command{
		{Ops: []namespace.Op{&namespace.GrantW{Session: held, Epoch: epoch, Inos: root}}},
		{From: namespace.Origin{Session: held, Epoch: epoch, Seq: 1}, Ops: []namespace.Op{&namespace.MarkDirty{Inos: root}}},
		{Ops: []namespace.Op{&namespace.ExpireSession{ID: held, Epoch: epoch}}},
	} {
		namespace.Apply(v, 2, c)
	}
	before := writers{alive: "alive", {3}: "expired"}
	for flushed, want := range map[bool]string{true: "[expired held silent]", false: "[alive expired held silent]"} {
		if got := fmt.Sprint(unheardNodes(v, before, flushed, []string{"silent"})); got != want {
			t.Errorf("flushed %v: %s, want %s", flushed, got, want)
		}
	}
}

func TestASnapshotNamesTheSourcesThatFilesNeed(t *testing.T) {
	v, migrated := &kv.Mem{}, namespace.ImportSpec{Bucket: "migrated", Migrate: true}
	apply := func(ops ...namespace.Op) { namespace.Apply(v, 1, namespace.Command{Ops: ops}) }
	apply(&namespace.Init{Info: namespace.Info{Name: "n"}},
		&namespace.StartImport{Spec: migrated}, &namespace.StartImport{Spec: namespace.ImportSpec{Bucket: "b", Prefix: "set/"}})
	job, _ := namespace.GetImport(v, migrated.ID())
	apply(&namespace.MergePage{Source: namespace.SourcePage{Page: *namespace.PlanMergePage(v, &job, nil, true)}})
	job, _ = namespace.GetImport(v, migrated.ID())
	apply(namespace.PlanMigration(v, &job))
	if got := fmt.Sprint(neededSources(v)); got != "[s3://b/set/]" {
		t.Error(got)
	}
}
