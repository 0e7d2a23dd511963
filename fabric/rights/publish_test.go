package rights

import (
	"testing"

	"github.com/spokefs/spokefs/fabric"
)

func TestReportOverCommittedAttributes(t *testing.T) {
	r := Report{Base: 5, Attr: fabric.Attr{Iver: 7, Size: 100, Mode: 0o644, Nlink: 1, Ctime: 70}}
	for name, c := range map[string]struct{ committed, want fabric.Attr }{
		"a deferred chmod": {fabric.Attr{Iver: 4, Mode: 0o600, Nlink: 1}, r.Attr},
		"a link whose reply is in flight": {
			fabric.Attr{Iver: 6, Mode: 0o4644, Nlink: 2, Ctime: 80},
			fabric.Attr{Iver: 7, Size: 100, Mode: 0o644, Nlink: 2, Ctime: 80},
		},
		"an earlier publish": {fabric.Attr{Iver: 6, Size: 50, Mode: 0o644, Nlink: 1, Ctime: 60}, r.Attr},
	} {
		if got := r.Over(c.committed); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
