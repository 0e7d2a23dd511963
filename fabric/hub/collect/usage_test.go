package collect

import (
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

func TestUsageOfAPack(t *testing.T) {
	o := &Outlook{Orphan: 24, Thin: 0.5, Backup: 52, Now: 100, NextCollection: 110, Retention: 48}
	using := func(bytes int64) Use { return Use{Live: 1, LiveBytes: bytes - Use{Live: 1}.copied()} }
	for name, c := range map[string]struct {
		condemned fabric.Time
		live, all Use
		want      Usage
	}{
		"full":                {live: using(1000), all: using(1000), want: Usage{Live: 1000}},
		"shared":              {live: using(200), all: using(700), want: Usage{Live: 200, Snapshots: 500, Fragments: 300}},
		"thin":                {live: using(200), all: using(200), want: Usage{Live: 200, Garbage: 800, FreedBy: 158}},
		"dead":                {want: Usage{Garbage: 1000, FreedBy: 158}},
		"in its grace period": {condemned: 90, want: Usage{Garbage: 1000, FreedBy: 138}},
		"in a backup":         {condemned: 60, want: Usage{Backups: 1000, FreedBy: 108}},
		"due":                 {condemned: 50, want: Usage{Garbage: 1000, FreedBy: 100}},
	} {
		p := namespace.Pack{State: namespace.PackWhole, Size: 1000, Since: c.condemned}
		if c.condemned != 0 {
			p.State = namespace.PackCondemned
		}
		var got Usage
		if got.Add(o, &p, c.live, c.all); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}
