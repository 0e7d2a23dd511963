package system

import (
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// MaxJournalCopies limits the records of journal copies, one for each node and namespace.
const MaxJournalCopies = 65536

// withdrawnTime is how long the record of a withdrawn copy stays at least, to refuse commands that arrive late.
const withdrawnTime = time.Hour

// JournalCopy says which node of a spoke has the current copy of another one's journal for a namespace.
type JournalCopy struct {
	Node      string // SPOKE/NODE
	Namespace string
	Serial    uint64      // grows with each change
	Keeper    string      `json:",omitempty"` // NODE; empty if there is no current copy
	Since     fabric.Time `json:",omitempty"` // Apply sets it
}

func (c *JournalCopy) name() string { return c.Node + "/" + c.Namespace }

// Current reports whether the hub takes c's copy for the current one.
func (c *JournalCopy) Current(v kv.View) bool {
	stored, ok := get[JournalCopy](v, kindJournalCopy, c.name())
	_, exists := GetNamespace(v, c.Namespace)
	return ok && exists && c.Keeper != "" && stored.Serial == c.Serial && stored.Keeper == c.Keeper
}

// setJournalCopy returns Stale if a later record says something else.
func setJournalCopy(v kv.View, c *JournalCopy, now fabric.Time) Result {
	if len(c.name()) > 4*MaxName || len(c.Keeper) > MaxName {
		return fail(fabric.NameTooLong, "the name of a node or namespace is too long")
	}
	if old, ok := get[JournalCopy](v, kindJournalCopy, c.name()); ok && old.Serial >= c.Serial {
		if old.Keeper == c.Keeper && (c.Keeper == "" || old.Serial == c.Serial) {
			return Result{}
		}
		return fail(fabric.Stale, "copy %d of the journal is older than copy %d", c.Serial, old.Serial)
	}
	if _, ok := room(v, kindJournalCopy, c.name(), MaxJournalCopies); !ok {
		for _, old := range slices.Collect(list[JournalCopy](v, kindJournalCopy)) {
			if !old.Current(v) && time.Duration(now-old.Since) > withdrawnTime {
				remove(v, kindJournalCopy, old.name())
			}
		}
		if r, ok := room(v, kindJournalCopy, c.name(), MaxJournalCopies); !ok && c.Keeper != "" {
			return r
		} else if !ok {
			return Result{} // there is nothing to withdraw
		}
	}
	c.Since = now
	v.Set(key(kindJournalCopy, c.name()), encode(c))
	return Result{}
}
