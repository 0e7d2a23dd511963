// Package usage keeps the capacity of a hub's namespaces and the traffic of its spokes for 30 days, one figure per day.
// Each hub node records its own history from what it can see, and stores it in one file.
package usage

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
)

// The limits of a history. Namespaces, spokes and nodes beyond them are not recorded.
const (
	keptDays  = 30
	maxSeries = 2048 // of namespaces, and of spokes
	maxNodes  = 16384
)

// Sample is what a hub node sees at one time.
type Sample struct {
	Time       time.Time
	Namespaces []admin.NamespaceInfo
	Nodes      []admin.FabricNode // of spokes
}

// history is the recorded state. Its JSON form is a stored format (docs/internals/formats/usage-history.md).
type history struct {
	Sampled    time.Time             `json:"sampled,omitzero"`
	Namespaces map[string]*capacity  `json:"namespaces"` // by ID, because a name can pass to another tenant
	Spokes     map[string]trafficLog `json:"spokes"`
	Nodes      map[string]counters   `json:"nodes"`

	older map[string]bool // the namespaces of the first sample; all others began empty
}

type capacity struct {
	Name string          `json:"name"`
	Days map[string]size `json:"days"`
	// Before is the size in bytes before the first of Days. Release 0.6.0 does not store it.
	Before *int64 `json:"before,omitempty"`
}

type size struct {
	Bytes int64 `json:"bytes"`
	Files int64 `json:"files"`
}

// trafficLog is keyed by day.
type trafficLog map[string]traffic

type traffic struct {
	Down int64 `json:"down"`
	Up   int64 `json:"up"`
}

// counters are the last that a spoke node has reported. They count from the node's start.
type counters struct {
	traffic
	Seen time.Time `json:"seen"`
}

func newHistory() *history {
	return &history{
		Namespaces: map[string]*capacity{}, Spokes: map[string]trafficLog{}, Nodes: map[string]counters{}, older: map[string]bool{},
	}
}

func dayOf(t time.Time) string { return t.UTC().Format(time.DateOnly) }

// add records a sample, and forgets what is too old.
func (h *history) add(s Sample) {
	h.forget(s.Time)
	day := dayOf(s.Time)
	for _, n := range s.Namespaces {
		if h.Sampled.IsZero() {
			h.older[n.ID] = true
		}
		h.addCapacity(day, n)
	}
	for _, n := range s.Nodes {
		h.addTraffic(s.Time, n)
	}
	h.Sampled = s.Time.UTC()
}

// lacksFirstSizes reports whether a namespace of the first sample has not been open in any sample.
func (h *history) lacksFirstSizes() bool {
	for id := range h.older {
		if h.Namespaces[id] == nil {
			return true
		}
	}
	return false
}

func (h *history) addCapacity(day string, n admin.NamespaceInfo) {
	if n.Leader == "" && n.Files == 0 { // this node has not opened it yet
		return
	}
	if h.Namespaces[n.ID] == nil {
		if len(h.Namespaces) >= maxSeries {
			return
		}
		h.Namespaces[n.ID] = &capacity{Name: n.Name, Days: map[string]size{}, Before: new(int64)}
		if h.older[n.ID] {
			h.Namespaces[n.ID].Before = new(n.Bytes)
		}
	}
	h.Namespaces[n.ID].Days[day] = size{n.Bytes, n.Files}
}

func (h *history) addTraffic(now time.Time, n admin.FabricNode) {
	if n.Download == nil || n.Upload == nil { // it did not answer, so its next answer covers this time too
		return
	}
	spoke, _, _ := strings.Cut(n.Name, "/")
	last, known := h.Nodes[n.Name]
	if !known && len(h.Nodes) >= maxNodes || h.Spokes[spoke] == nil && len(h.Spokes) >= maxSeries {
		return
	}
	current := traffic{max(n.Download.Socket, 0), max(n.Upload.Socket, 0)}
	started := now.Add(-n.Up)
	var moved traffic
	switch {
	case !known && dayOf(started) != dayOf(now) && (h.Sampled.IsZero() || started.Before(h.Sampled)):
		// Its counters include traffic of earlier days.
	case !known, started.After(last.Seen), current.Down < last.Down, current.Up < last.Up:
		moved = current
	default:
		moved = traffic{current.Down - last.Down, current.Up - last.Up}
	}
	h.Nodes[n.Name] = counters{current, now.UTC()}
	if h.Spokes[spoke] == nil {
		h.Spokes[spoke] = trafficLog{}
	}
	sum := h.Spokes[spoke][dayOf(now)]
	h.Spokes[spoke][dayOf(now)] = traffic{addCapped(sum.Down, moved.Down), addCapped(sum.Up, moved.Up)}
}

// addCapped adds two counts without overflow. Spokes report their own counters, and may report anything.
func addCapped(a, b int64) int64 { return a + min(b, math.MaxInt64-a) }

// forget removes the days that are too old. It keeps a month of days after now, for a clock that was set back.
func (h *history) forget(now time.Time) {
	first, last := dayOf(now.UTC().AddDate(0, 0, 1-keptDays)), dayOf(now.UTC().AddDate(0, 0, keptDays))
	outside := func(day string) bool { return day < first || day > last }
	maps.DeleteFunc(h.Namespaces, func(_ string, c *capacity) bool {
		if past := daysUpTo(dayOf(now.UTC().AddDate(0, 0, -keptDays)), c.Days); len(past) > 0 {
			c.Before = new(c.Days[past[len(past)-1]].Bytes)
		}
		maps.DeleteFunc(c.Days, func(day string, _ size) bool { return outside(day) })
		return len(c.Days) == 0
	})
	maps.DeleteFunc(h.Spokes, func(_ string, log trafficLog) bool {
		maps.DeleteFunc(log, func(day string, _ traffic) bool { return outside(day) })
		return len(log) == 0
	})
	maps.DeleteFunc(h.Nodes, func(_ string, c counters) bool { return outside(dayOf(c.Seen)) })
}

// report returns the history up to the last sample. existing are the namespaces that the hub has now.
func (h *history) report(existing []admin.NamespaceInfo) admin.UsageHistory {
	out := admin.UsageHistory{Today: dayOf(h.Sampled), Namespaces: []admin.NamespaceHistory{}, Spokes: []admin.SpokeHistory{}}
	exists := map[string]bool{}
	for _, n := range existing {
		exists[n.ID] = true
	}
	for _, id := range slices.Sorted(maps.Keys(h.Namespaces)) {
		c := h.Namespaces[id]
		n := admin.NamespaceHistory{Name: c.Name, Removed: !exists[id]}
		for _, day := range daysUpTo(out.Today, c.Days) {
			n.Days = append(n.Days, admin.CapacityDay{Day: day, Bytes: c.Days[day].Bytes, Files: c.Days[day].Files})
		}
		if c.Before != nil {
			n.Before = *c.Before
		} else if len(n.Days) > 0 {
			n.Before = n.Days[0].Bytes
		}
		out.Namespaces = append(out.Namespaces, n)
	}
	slices.SortStableFunc(out.Namespaces, func(a, b admin.NamespaceHistory) int { return cmp.Compare(a.Name, b.Name) })
	for _, name := range slices.Sorted(maps.Keys(h.Spokes)) {
		s, log := admin.SpokeHistory{Name: name}, h.Spokes[name]
		for _, day := range daysUpTo(out.Today, log) {
			s.Days = append(s.Days, admin.TrafficDay{Day: day, Down: log[day].Down, Up: log[day].Up})
		}
		out.Spokes = append(out.Spokes, s)
	}
	return out
}

func daysUpTo[T any](today string, days map[string]T) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(days)), func(day string) bool { return day > today })
}
