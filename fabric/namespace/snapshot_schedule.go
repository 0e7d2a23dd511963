package namespace

import (
	"cmp"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// SetSchedule sets when the hub takes snapshots by itself. Without tiers it takes none.
type SetSchedule struct{ Tiers []Tier }

func (*SetSchedule) opcode() Opcode { return opSetSchedule }

func (o *SetSchedule) put(w *writer) {
	w.uint(uint64(len(o.Tiers)))
	for _, t := range o.Tiers {
		w.tier(t)
	}
}

func (o *SetSchedule) get(r *reader) { o.Tiers = r.tiers() }

// MaxTiers bounds a schedule.
const MaxTiers = 8

// Tier keeps the first snapshot of each of the last Keep periods of length Every that had one.
type Tier struct {
	Every time.Duration // a minute at least; periods begin at multiples of it since the Unix epoch
	Keep  uint32
}

// SnapshotSchedule returns the schedule of automatic snapshots, or nil. A snapshot is due once per period of the
// shortest tier, and is kept as long as any tier keeps it.
func SnapshotSchedule(v kv.View) []Tier {
	sh, _ := load(v, []byte{keySnapshot}, (*reader).snapshotIndex)
	return sh.tiers
}

func (m *machine) setSchedule(o *SetSchedule) OpResult {
	if len(o.Tiers) > MaxTiers {
		return OpResult{Code: fabric.TooBig}
	}
	kept := uint64(0)
	for _, t := range o.Tiers {
		if t.Every < time.Minute || t.Keep == 0 {
			return OpResult{Code: fabric.Invalid}
		}
		kept += uint64(t.Keep)
	}
	if kept > MaxSnapshots/2 { // the other half is for manual snapshots and those being swept
		return OpResult{Code: fabric.TooBig}
	}
	sh, _ := load(m.v, []byte{keySnapshot}, (*reader).snapshotIndex)
	sh.tiers = o.Tiers
	save(m.v, []byte{keySnapshot}, func(w *writer) { w.snapshotIndex(&sh) })
	return OpResult{}
}

// Due returns whether a schedule calls for a snapshot now, and the names of those that no tier keeps. It ignores manual
// snapshots. now must not be before the log's time, which a new snapshot gets. Their times need not grow.
func Due(tiers []Tier, all []Snapshot, now fabric.Time) (take bool, drop []string) {
	if len(tiers) == 0 {
		return false, nil
	}
	auto := slices.DeleteFunc(slices.Clone(all), func(s Snapshot) bool { return !s.Auto })
	slices.SortFunc(auto, func(a, b Snapshot) int { return cmp.Or(cmp.Compare(b.seq, a.seq), cmp.Compare(b.Taken, a.Taken)) })
	shortest := slices.MinFunc(tiers, func(a, b Tier) int { return cmp.Compare(a.Every, b.Every) })
	take = len(auto) == 0 || period(auto[0].Taken, shortest.Every) != period(now, shortest.Every)
	keep := map[string]bool{}
	for _, t := range tiers {
		left := t.Keep
		for i, s := range auto {
			first := i == len(auto)-1 || period(auto[i+1].Taken, t.Every) != period(s.Taken, t.Every)
			if first && left > 0 {
				left--
				keep[s.Name] = true
			}
		}
	}
	for _, s := range auto {
		if !keep[s.Name] {
			drop = append(drop, s.Name)
		}
	}
	return take, drop
}

func period(t fabric.Time, every time.Duration) int64 { return int64(t) / int64(every) }
