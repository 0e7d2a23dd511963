package maintenance

import (
	"testing"

	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
)

func TestEachPackIsListedOnceAndUntilItIsDeleted(t *testing.T) {
	n, marks := &emptyNamespace{}, &kv.Mem{}
	c := n.node(marks)
	expectDue := func(want string, ops ...namespace.Op) {
		t.Helper()
		for _, op := range ops {
			if _, err := c.propose(t.Context(), op); err != nil {
				t.Fatal(err)
			}
		}
		due, next := c.unlistedPacks()
		c.listing = next
		got := ""
		for _, p := range due {
			got += p.Key
			marks.Set(contentsKey(&p), []byte("list"))
		}
		if got != want {
			t.Errorf("the packs %q are due, want %q", got, want)
		}
	}
	expectDue("", &namespace.Init{Info: namespace.Info{ID: 1, Name: "n", History: 1}}, &namespace.PackBegin{Key: "a"})
	expectDue("b", &namespace.PackBegin{Key: "b"}, &namespace.PackEnd{Key: "b"})
	expectDue("a", &namespace.PackEnd{Key: "a"})

	deleted := contentsKey(&namespace.Pack{Key: "deleted"})
	marks.Set(deleted, []byte("list"))
	err := c.Collect(t.Context())
	_, stays := marks.Get(contentsKey(&namespace.Pack{Key: "a"}))
	if _, left := marks.Get(deleted); err != nil || left || !stays {
		t.Errorf("a collection has left the list of a deleted pack (%v) or not that of another (%v): %v", left, !stays, err)
	}
	c = n.node(marks)
	expectDue("")
}
