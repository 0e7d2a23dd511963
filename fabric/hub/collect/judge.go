package collect

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// Use counts the blobs in a pack and their stored bytes.
type Use struct {
	Blobs, Live          int
	BlobBytes, LiveBytes int64
}

// Add counts one blob.
func (u *Use) Add(b namespace.Indexed, alive bool) {
	u.Blobs++
	u.BlobBytes += int64(b.Len)
	if alive {
		u.Live++
		u.LiveBytes += int64(b.Len)
	}
}

// copied returns the size that a pack would have with only its live blobs, including 46 bytes of index per blob and 64
// for header and footer. So a compacted copy never counts as thin.
func (u Use) copied() int64 { return u.LiveBytes + 46*int64(u.Live) + 64 }

// Fate is what becomes of a pack.
type Fate uint8

// The fates.
const (
	Keep    Fate = iota // enough of it is live
	Young               // finished or referenced since the collection began; the next one decides
	Upload              // an unfinished upload within the grace period
	Condemn             // nothing in it is live, or its upload was abandoned
	Compact             // little of it is live, so that part is copied
	Wait                // condemned, and within the grace period
	Delete              // condemned, and past the grace period
	Finish              // its deletion is logged
)

// String returns the fate as operators see it.
func (f Fate) String() string {
	return [...]string{"live", "young", "uploading", "dead", "thin", "waiting", "due", "deleting"}[f]
}

// Rules are the limits by which packs are judged.
type Rules struct {
	// Orphan is how long condemned packs, and uploads that nobody finished, stay.
	Orphan time.Duration
	// Thin is the share of a pack's size that must be alive, or it is compacted.
	Thin float64
	// Backup is when the oldest backup was begun, or 0. It may reference packs that were condemned later.
	Backup fabric.Time
}

// Judge says what becomes of a pack in the collection c. now is the log's time.
func Judge(r Rules, c namespace.Collection, now fabric.Time, p *namespace.Pack, u Use) Fate {
	old := time.Duration(now-p.Since) >= r.Orphan
	switch {
	case p.State == namespace.PackDeleting:
		return Finish
	case p.State == namespace.PackCondemned && old && (r.Backup == 0 || p.Since < r.Backup):
		return Delete
	case p.State == namespace.PackCondemned:
		return Wait
	case p.State == namespace.PackOpen && old:
		return Condemn
	case p.State == namespace.PackOpen:
		return Upload
	case p.Gen >= c.Gen, p.Touched == c.Gen && u.Live == 0:
		return Young
	case u.Live == 0:
		return Condemn
	case float64(u.copied()) < r.Thin*float64(p.Size), p.State != namespace.PackWhole:
		return Compact
	}
	return Keep
}
