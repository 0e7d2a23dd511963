package main

import (
	"slices"
	"testing"

	"github.com/spokefs/spokefs/fabric/admin"
)

func TestWhatIsOnlyAtANode(t *testing.T) {
	s := admin.Status{
		Namespaces: []admin.Namespace{{Name: "idle"}, {Name: "data", Dirty: 1, Bytes: 5}, {Name: "names", Steps: 2}},
		SiteCache: &admin.SiteCache{Journals: []admin.KeptJournal{
			{Node: "alive", Namespace: "data"}, {Node: "lost", Namespace: "data", Orphaned: true},
		}},
	}
	want := []string{
		"1 unpublished change (5 B) in data", "2 unpublished changes (0 B) in names",
		"what may be the only copy of lost's journal of data",
	}
	if got := onlyAtNode(&s); !slices.Equal(got, want) {
		t.Errorf("%q", got)
	}
}
