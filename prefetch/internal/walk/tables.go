package walk

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
)

// A query opens every Parquet file of a directory, as a crawler does, but reads little of each. So a walk pauses at such
// files unless its reader takes at least half of one now and then.

const (
	// minTables is how many files of one unit a directory needs for a pause. The prediction of columns takes a few files to
	// begin in each directory, so a small partition arrives sooner whole.
	minTables = 16
	// maxSkimmed is how many tables are opened before a walk pauses.
	maxSkimmed = 2
	// scanCredit is how many more may be opened after half of one has been read, since a scan has several in progress.
	scanCredit = 16
)

// tables is how the Parquet files have been read.
type tables struct {
	read    map[fabric.Ino]int64 // bytes of each in its present visit
	skimmed int                  // visits since half of one was read, less the credit for that
}

func (t *tables) visit(a *prefetch.Access) {
	if !extent.IsTable(a.Kind, a.Size) {
		return
	}
	if t.read == nil || len(t.read) >= MaxEntries {
		t.read = map[fabric.Ino]int64{}
	}
	t.read[a.Ino] = 0
	t.skimmed++
}

// Read takes a read of a file.
func (w *Walker) Read(a *prefetch.Access) {
	t := &w.tables
	if bytes, visited := t.read[a.Ino]; visited {
		t.read[a.Ino] = bytes + a.Len
		if 2*t.read[a.Ino] >= a.Size {
			t.skimmed = -scanCredit
		}
	}
}

// pausedIn reports whether the next file of a directory is a table of which the reader would take little.
func (w *Walker) pausedIn(d *dir) bool {
	files := d.files[w.order()]
	next := files[d.next]
	smallPartition := len(files) < minTables && next.Size <= extent.WholeFile
	return w.tables.skimmed >= maxSkimmed && extent.IsTable(next.Kind, next.Size) && !smallPartition
}
