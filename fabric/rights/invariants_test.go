package rights

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
)

func TestAssertionsCatchABrokenTable(t *testing.T) {
	a, b := fabric.SessionID{1}, fabric.SessionID{2}
	for name, c := range map[string]struct {
		spanFrom int
		held     Right
		breaks   func(t *Table)
	}{
		"W beside R":          {0, R, func(t *Table) { t.assertNoConflict(t.inode(7), t.sessions[b], W) }},
		"W beside a range":    {1, R, func(t *Table) { t.assertNoConflict(t.inode(7), t.sessions[b], W) }},
		"R beside W":          {0, W, func(t *Table) { t.assertNoConflict(t.inode(7), t.sessions[b], R) }},
		"an uncounted writer": {0, W, func(t *Table) { t.inode(7).writers--; t.assertCounts() }},
		"an uncounted holder": {0, R, func(t *Table) { t.sessions[a].holdersIn[fabric.Ino(7).Bucket()]--; t.assertCounts() }},
	} {
		t.Run(name, func(t *testing.T) {
			table := NewTable(Config{SpanFrom: c.spanFrom})
			for _, e := range []Event{Led{Term: 1}, Opened{a, 1}, Opened{b, 2}, Wanted{ID: 1, Session: a, Epoch: 1, Want: Want{Ino: 7, Right: c.held}}} {
				table.Step(0, e, nil)
			}
			table.assertCounts()
			defer func() {
				if r := recover(); !strings.HasPrefix(fmt.Sprint(r), "invariant violated") {
					t.Errorf("recovered %v, want a violated invariant", r)
				}
			}()
			c.breaks(table)
		})
	}
}
