package health

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
)

var (
	standbyBehind = Kind{"SpokefsStandbyBehind", admin.Warning,
		"Check the link to the standby's bucket and the settings in [hub.standby]. After an outage the hub catches up by itself."}
	standbyDown = Kind{"SpokefsStandbyDown", admin.Warning,
		"Check that 'spokefs hub standby' runs, and see its log. The hub copies without it, but a promotion needs it."}
	hubPaused = Kind{"SpokefsHubPaused", admin.Critical,
		"Restore the link to the standby's bucket, or promote the standby. If its region is lost, remove stop_after and restart."}
)

// The thresholds, which the alert rules repeat.
const (
	maxStandbyLag     = time.Minute
	maxStandbySilence = 2 * time.Minute
)

func (f *findings) checkStandby(s *admin.StandbyStatus) {
	if s.Paused {
		f.add(hubPaused, "", "the node serves nobody, because it has not reached the standby's bucket within hub.standby.stop_after")
	}
	switch {
	case s.Error != "":
		f.add(standbyBehind, "", "cannot update the standby's bucket: %s", s.Error)
	case s.Lag <= maxStandbyLag:
	case len(s.Copying) > 0:
		f.add(standbyBehind, "", "the first copy of %s to the standby is not complete", strings.Join(s.Copying, ", "))
	default:
		f.add(standbyBehind, "", "changes from %v ago have not reached the standby's bucket", s.Lag.Round(time.Second))
	}
	if s.Silent > maxStandbySilence {
		f.add(standbyDown, "", "the standby has not reported for %v", s.Silent.Round(time.Second))
	} else if s.ReportError != "" {
		f.add(standbyDown, "", "the standby reports a problem: %s", s.ReportError)
	}
}

// combineStandby returns the worse of what two hub nodes know. Either may be nil.
func combineStandby(a, b *admin.StandbyStatus) *admin.StandbyStatus {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	return &admin.StandbyStatus{
		Address: a.Address, Lag: max(a.Lag, b.Lag), Incomplete: a.Incomplete || b.Incomplete,
		Copying: slices.Concat(a.Copying, b.Copying), LeftOut: slices.Concat(a.LeftOut, b.LeftOut),
		Copied: a.Copied + b.Copied, Error: cmp.Or(a.Error, b.Error), Paused: a.Paused || b.Paused,
		Silent: max(a.Silent, b.Silent), LastReport: cmp.Or(a.LastReport, b.LastReport), ReportError: cmp.Or(a.ReportError, b.ReportError),
	}
}
