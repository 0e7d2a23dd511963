package system

import (
	"bytes"
	"os"
	"testing"

	"github.com/spokefs/spokefs/fabric"
)

// Commands may arrive late or twice. Only a higher serial number changes which copy is current.
func TestJournalCopies(t *testing.T) {
	golden, err := os.ReadFile("testdata/journalcopy-v1.golden")
	var first Command
	if err != nil || decode(golden, &first) != nil || !bytes.Equal(first.Encode(), bytes.TrimSpace(golden)) {
		t.Fatalf("the golden command became %s: %v", first.Encode(), err)
	}
	a := &accounts{t: t}
	a.createNamespace("main", 1)
	set := func(want fabric.Code, serial uint64, keeper string, current bool) {
		t.Helper()
		c := JournalCopy{Node: "west/n1", Namespace: "main", Serial: serial, Keeper: keeper}
		if a.apply(want, Command{SetJournalCopy: &c}); c.Current(a) != current {
			t.Errorf("%+v: current is not %v", c, current)
		}
	}
	a.apply(fabric.OK, first)
	set(fabric.OK, 2, "n2", true)
	set(fabric.OK, 5, "", false)
	set(fabric.Stale, 4, "n3", false)
	set(fabric.Stale, 2, "n2", false)
	set(fabric.OK, 3, "", false)
	set(fabric.OK, 6, "n3", true)
	set(fabric.Stale, 5, "", false)
	set(fabric.OK, 6, "n3", true)
}
