package shipping

import (
	"context"
	"fmt"
	"time"

	"github.com/spokefs/spokefs/fabric/feature"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/systemgroup"
)

// standbyAbsence is after how long without a report a standby counts as stopped. An idle one reports every 30 s.
const standbyAbsence = 90 * time.Second

// StandbySupports returns Unsupported if a standby is running that lacks a cluster version.
func (sh *Service) StandbySupports(ctx context.Context, version uint32) error {
	if !sh.cfg.Standby.Enabled() {
		return nil
	}
	var report replica.Report
	r, err := sh.standby.attach(ctx)
	if err == nil {
		report, err = sh.readReport(ctx, r, replica.FollowEvery)
	}
	if err != nil {
		return fmt.Errorf("cannot read the standby's report: %w", err)
	}
	running := sh.deps.Now().Sub(report.At) < standbyAbsence
	if newest := max(report.NewestClusterVersion, feature.Floor); running && newest < version {
		return systemgroup.ErrBehind("the standby", newest)
	}
	return nil
}

// CopyObjects copies the objects with a prefix to the standby's bucket, if the hub has one.
func (sh *Service) CopyObjects(ctx context.Context, prefix string) error {
	if !sh.cfg.Standby.Enabled() {
		return nil
	}
	if _, err := sh.standby.attach(ctx); err != nil {
		return err
	}
	return sh.standby.copier.Mirror(ctx, prefix, "", nil)
}
