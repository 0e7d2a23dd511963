package order

import (
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// WALIndexSuffix ends the name of the file in which SQLite keeps the index of a database's log.
const WALIndexSuffix = "-shm"

// IsSQLiteJournal reports whether a name is that of a file which SQLite keeps beside a database. An undo must not change
// those: it leaves the database's pages as they are, and SQLite would apply an old journal to them.
func IsSQLiteJournal(name string) bool {
	return strings.HasSuffix(name, "-journal") || strings.HasSuffix(name, "-wal") || strings.HasSuffix(name, WALIndexSuffix)
}

// Applies reports whether an op follows its writer's closed files. Every change of names does, except that of a SQLite journal.
func Applies(op namespace.Op) bool {
	entries := namespace.FootprintOf(op).Entries
	if len(entries) == 1 && IsSQLiteJournal(entries[0].Name) {
		return isOfDirectory(op)
	}
	return len(entries) > 0
}

// isOfDirectory reports whether an op makes or removes a directory.
func isOfDirectory(op namespace.Op) bool {
	switch op := op.(type) {
	case *namespace.Make:
		return op.Spec.Type == fabric.TypeDir
	case *namespace.Remove:
		return op.Kind == fabric.RemoveDir
	}
	return false
}
