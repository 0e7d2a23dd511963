package accesslog

import (
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/storage/disk"
)

func TestAPathIsFollowedThroughMoves(t *testing.T) {
	simulate(t, func(w *world) {
		east, west := w.start("east", disk.NewMem(), 0), w.start("west", disk.NewMem(), 0)
		for _, line := range []string{
			"read /out/5/s", "rename /p/5 /out/5", "read /out/5/s", "read /out/5/other", "rename /out /far", "delete /far/5/s",
			"link /p/6/s /hard", "read /hard", "rename /p/7/s /taken", "read /.snapshot/daily/taken",
		} {
			words := append(strings.Fields(line), "")
			at := west
			if words[2] != "" {
				at = east
			}
			at.Record(fabric.Access{Origin: alice, Portal: "data", Action: words[0], Path: words[1], To: words[2]})
			time.Sleep(2 * time.Minute)
		}
		for q, want := range map[admin.AccessQuery][]string{
			{Path: "/p/5/s"}:               {"rename /p/5", "read /out/5/s", "rename /out", "delete /far/5/s"},
			{Path: "/p/5/s", Site: "west"}: {"read /out/5/s", "delete /far/5/s"},
			{Path: "/p/6"}:                 {"link /p/6/s", "read /hard"},
			{Path: "/p/7/s"}:               {"rename /p/7/s", "read /.snapshot/daily/taken"},
			{Path: "/p/8"}:                 nil,
		} {
			var got []string
			entries, _ := w.export(q)
			for _, e := range entries {
				got = append(got, e.Action+" "+e.Path)
			}
			if !slices.Equal(got, want) {
				w.Errorf("%+v finds %q, want %q", q, got, want)
			}
		}
	})
}

func TestAMisspelledFilterIsRefused(t *testing.T) {
	simulate(t, func(w *world) {
		w.start("east", disk.NewMem(), 0).Record(fabric.Access{Origin: alice, Portal: "data", Action: fabric.ActionRead, Path: "/p/x[1]"})
		time.Sleep(2 * batchEvery)
		for q, want := range map[admin.AccessQuery]fabric.Code{
			{Path: "/p/*"}: fabric.Invalid, {Path: "/p/x[1]"}: fabric.OK, {Path: "/q"}: fabric.OK,
			{User: "alcie"}: fabric.Invalid, {User: "alice"}: fabric.OK, // she has been removed
		} {
			w.store.UserUnknown = q.User != ""
			_, searched := Search(w.Context(), []*Store{w.store}, q, time.Now())
			exported := Export(w.Context(), []*Store{w.store}, q, time.Now(), io.Discard)
			if fabric.CodeOf(searched) != want || fabric.CodeOf(exported) != want {
				w.Errorf("%+v: search %v, export %v, want %v", q, searched, exported, want)
			}
		}
	})
}
