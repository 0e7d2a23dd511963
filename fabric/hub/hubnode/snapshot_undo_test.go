package hubnode

import (
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/notice"
)

func TestASpokeTakesOnlyUndoSnapshotsAndOnlyIfItMayWrite(t *testing.T) {
	t.Parallel()
	h, undo := startSingle(t), namespace.UndoSnapshotName(time.Now(), 1)
	west := h.west(t)
	west.start(t)
	for _, c := range []struct {
		grant system.Grant
		name  string
		want  fabric.Code
	}{
		{system.Grant{ReadOnly: true}, undo, fabric.ReadOnly},
		{system.Grant{}, "for-ever", fabric.Invalid},
		{system.Grant{}, undo, fabric.OK},
		{system.Grant{}, undo, fabric.Exist},
	} {
		h.grant(t, c.grant)
		if err := west.remote.TakeUndoSnapshot(t.Context(), "main", c.name); fabric.CodeOf(err) != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestASnapshotWarnsOnlyOfWritesThatItLacks(t *testing.T) {
	t.Parallel()
	h := startSingle(t)
	fs := h.root(t)
	for name, crash := range map[string]bool{"crash": true, "whole": false} {
		a, _, err := fs.Make(t.Context(), fs.Root(), name, fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644})
		must(t, err)
		f, err := fs.Open(t.Context(), a.Ino, fabric.OpenWrite)
		must(t, err)
		_, _, err = f.WriteAt(t.Context(), []byte("unpublished"), 0)
		must(t, err)
		var warnings string
		ctx := notice.To(t.Context(), func(text string) { warnings += text })
		must(t, h.TakeSnapshot(ctx, admin.Snapshot{Namespace: "main", Name: name, Crash: crash}))
		if strings.Contains(warnings, "have not published") != crash {
			t.Errorf("%s: %q", name, warnings)
		}
		must(t, f.Close(t.Context()))
	}
}
