package replica

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/spokefs/spokefs/storage"
)

const (
	reportVersion = 1
	maxReport     = 1 << 20 // bytes
)

// Report is what a running standby tells the hub and the operator.
type Report struct {
	Version int       `json:"version"`
	At      time.Time `json:"at"`
	Error   string    `json:"error,omitempty"` // why it could not catch up
	// Groups has the system group and then its namespaces, as far as they are applied.
	Groups []GroupReport `json:"groups"`
	// Warnings say where its config differs from what the hub expects.
	Warnings []string `json:"warnings,omitempty"`
	// ScrubError says why it cannot verify its packs. That does not bar a promotion.
	ScrubError string `json:"scrub_error,omitempty"`
	// NewestClusterVersion is the highest that the standby supports. Release 0.6.0 leaves it out.
	NewestClusterVersion uint32 `json:"newest_cluster_version,omitempty"`
	// KeyRequest asks the hub for the recovery key, which the standby lacks. See Courier.
	KeyRequest []byte `json:"key_request,omitempty"`
}

// GroupReport is one group of a Report.
type GroupReport struct {
	Namespace string    `json:"namespace,omitempty"` // empty for the system group
	AsOf      time.Time `json:"as_of,omitzero"`      // zero if the standby has no state of it
	LeftOut   string    `json:"left_out,omitempty"`
	Sealed    bool      `json:"sealed,omitempty"`
	Sources   []string  `json:"sources,omitempty"` // the buckets that still hold imported content

	// Damage says which lost object keeps the group from catching up.
	// DamagedBase asks the hub for a newer base. It comes alone if the standby could do without that one.
	Damage      string `json:"damage,omitempty"`
	DamagedBase string `json:"damaged_base,omitempty"`
	// BadPacks are missing or damaged in the standby's bucket. The hub copies them again.
	BadPacks []string `json:"bad_packs,omitempty"`
}

// Problem returns what keeps the standby from having a whole copy, or "".
func (r *Report) Problem() string {
	problem := r.Error
	for _, g := range r.Groups {
		problem = cmp.Or(problem, g.Damage, g.PackProblem())
	}
	return cmp.Or(problem, r.ScrubError, r.KeyProblem())
}

// KeyProblem describes KeyRequest, or returns "".
func (r *Report) KeyProblem() string {
	if r.KeyRequest == nil {
		return ""
	}
	return "the standby has not got the hub's recovery key yet, without which all spokes must join again after a promotion"
}

// PackProblem describes BadPacks, or returns "".
func (g *GroupReport) PackProblem() string {
	if len(g.BadPacks) == 0 {
		return ""
	}
	return fmt.Sprintf("the standby's bucket has missing or damaged packs of %s, such as %s", g.Namespace, g.BadPacks[0])
}

func (r Replica) reports() storage.Bucket { return prefixed{r.Plain, r.prefix() + "reports/"} }

// Reporter writes a standby's reports to one replica. The zero value is ready. It is not safe for concurrent use.
type Reporter struct{ series series }

// Write adds a report, and deletes all others but the one that a reader may just have found.
func (w *Reporter) Write(ctx context.Context, r Replica, report Report) error {
	report.Version = reportVersion
	p, err := json.Marshal(report)
	if err != nil {
		return err
	}
	return w.series.add(ctx, r.reports(), report.At, "", p)
}

// ReadReport returns the newest report, which is zero if no standby has run. near is the time of the last report that the
// caller has seen, zero if it has found none, or else the present. It affects only the cost.
func (r Replica) ReadReport(ctx context.Context, near time.Time) (report Report, _ error) {
	for missed := ""; ; {
		keys, err := newestKeys(ctx, r.reports(), near)
		if err != nil || len(keys) == 0 {
			return report, err
		}
		newest := keys[len(keys)-1]
		p, err := readObject(ctx, r.reports(), newest, maxReport)
		switch {
		case errors.Is(err, storage.ErrNotExist) && newest != missed:
			missed = newest // two more have come since the listing
		case err != nil:
			return report, err
		case json.Unmarshal(p, &report) != nil || report.Version != reportVersion:
			return Report{}, fmt.Errorf("the standby's report is damaged, or of a later release: %w", storage.ErrCorrupt)
		default:
			return report, nil
		}
	}
}

// FollowEvery is how often a standby catches up and reports. It does not affect what a promotion loses.
var FollowEvery = 5 * time.Second

// PulseEvery returns how often a hub node writes a Pulse, and how often a standby reports while nothing changes. It must
// stay well below the minute of lag at which a planned switch is refused.
func PulseEvery() time.Duration { return 6 * FollowEvery }
