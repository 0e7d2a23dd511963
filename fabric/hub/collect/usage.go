package collect

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// Usage divides the bytes of a namespace's packs by what keeps them.
type Usage struct {
	Live      int64 // files, and uploads in progress
	Snapshots int64 // only snapshots
	Backups   int64 // garbage that is past its grace period, but that a backup may need
	Garbage   int64
	Fragments int64 // unused parts of packs that are too full to be compacted
	// FreedBy is when the last of Backups and Garbage should be deleted, or 0 if there are none.
	FreedBy fabric.Time
}

// Outlook is what decides when garbage goes.
type Outlook struct {
	Rules
	Now, NextCollection fabric.Time
	Retention           time.Duration // of backups
}

// Add counts a pack. live is its use without snapshots, and all with them.
func (u *Usage) Add(o *Outlook, p *namespace.Pack, live, all Use) {
	needed := func(use Use) int64 {
		if use.Live == 0 || p.State >= namespace.PackCondemned {
			return 0
		}
		return min(use.copied(), p.Size)
	}
	u.Live += needed(live)
	u.Snapshots += needed(all) - needed(live)
	rest := p.Size - needed(all)
	if rest == 0 {
		return
	}
	kept := fabric.Time(max(o.Orphan, o.Retention))
	share, freed := &u.Garbage, o.Now
	switch Judge(o.Rules, namespace.Collection{Gen: max(p.Gen, p.Touched) + 1}, o.Now, p, all) {
	case Keep:
		u.Fragments += rest
		return
	case Condemn, Compact:
		freed = max(o.Now, o.NextCollection) + kept
	case Wait:
		freed = max(o.Now, p.Since+kept)
		if time.Duration(o.Now-p.Since) >= o.Orphan {
			share = &u.Backups
		}
	}
	*share += rest
	u.FreedBy = max(u.FreedBy, freed)
}
