package spoke_test

import (
	"testing"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
)

func TestAnAwaitedPortalIsUnavailable(t *testing.T) {
	s := local.NewHub(t).Default("a")
	handle := s.Portal("main").Handle(fabric.RootIno)
	s.Site.Remove("main")
	for _, c := range []struct {
		awaited        []string
		name, byHandle fabric.Code
	}{
		{[]string{"main"}, fabric.Unavailable, fabric.Unavailable},
		{[]string{"ma*"}, fabric.Unavailable, fabric.Unavailable},
		{[]string{"eu-*"}, fabric.NotExist, fabric.Unavailable},
		{[]string{"other"}, fabric.NotExist, fabric.Stale},
		{nil, fabric.NotExist, fabric.Stale},
	} {
		s.Site.SetAwaited("eu", c.awaited)
		_, name := s.Site.Portal("main")
		_, _, byHandle := s.Site.Resolve(handle[:])
		if fabric.CodeOf(name) != c.name || fabric.CodeOf(byHandle) != c.byHandle {
			t.Errorf("awaiting %q: %v by name, and %v by handle", c.awaited, name, byHandle)
		}
	}
}
