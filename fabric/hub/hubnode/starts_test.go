package hubnode

import (
	"fmt"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/startlist"
)

func TestStartListsOutlastARestartOfTheHub(t *testing.T) {
	t.Parallel()
	h, ctx := hubWithMain(t, t.TempDir()), t.Context()
	l := startlist.List{Names: []startlist.Name{{}}}
	var last fabric.Ino
	for n := range int32(3) {
		name := fmt.Sprint("module", n)
		last = synced(t, h.root(t), name, noise(1, 100))
		l.Names = append(l.Names, startlist.Name{Name: name, Size: 100})
		l.Steps = append(l.Steps, startlist.Step{Op: startlist.Read, Name: n + 1, Len: 100})
	}
	west := h.west(t)
	conn, _, ticket, _, err := dialAs(t, west, h).Connect(ctx, "main", namespace.Ticket{})
	must(t, err)
	must(t, conn.AddStart(ctx, l))
	h.stop()
	h.start(t)
	var answer startlist.Answer
	eventually(t, "the hub answers", func() bool {
		if conn, _, _, _, err = dialAs(t, west, h).Connect(ctx, "main", ticket); err == nil {
			answer, err = conn.FindStart(ctx, startlist.Query{Root: fabric.RootIno, Recent: l.Select(l.Steps[:2]), MaxBytes: 1 << 20})
		}
		return err == nil
	})
	if len(answer.Steps) != 3 || answer.Next != 2 || answer.Names[3].Ino != last {
		t.Errorf("got %+v, want the list with the inode %d last", answer, last)
	}
}
