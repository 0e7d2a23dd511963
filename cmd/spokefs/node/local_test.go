package node

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/fsutil"
)

func TestLocalSiteKeepsItsFiles(t *testing.T) {
	dir := t.TempDir()
	var root fabric.Handle
	for i := range 2 {
		l, err := Local(t.Context(), dir, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		p, err := l.Portals.Portal("main")
		if err != nil {
			t.Fatal(err)
		}
		fs := p.As(fabric.Root())
		if i == 0 {
			must(t, fsutil.ReplaceFile(t.Context(), fs, "x", strings.NewReader("hello")))
			root = p.Handle(fs.Root())
		}
		var got strings.Builder
		must(t, fsutil.ReadFile(t.Context(), fs, "x", &got))
		if got.String() != "hello" || p.Handle(fs.Root()) != root {
			t.Fatalf("after a restart: %q, the same handle: %v", &got, p.Handle(fs.Root()) == root)
		}
		if err := l.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}
