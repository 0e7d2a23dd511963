package hub

import "github.com/spokefs/spokefs/fabric/hub/maintenance"

// These types have moved.
//
// Deprecated: Use the types of package maintenance.
type (
	Collector     = maintenance.Collector
	CollectConfig = maintenance.Config
	CollectDeps   = maintenance.Deps
	Damage        = maintenance.Damage
	Finding       = maintenance.Finding
	Report        = maintenance.Report
	Scrubbed      = maintenance.Scrubbed
	Tally         = maintenance.Tally
	Verified      = maintenance.Verified
)

// NewCollector has moved.
//
// Deprecated: Use [maintenance.New].
func NewCollector(cfg maintenance.Config, deps maintenance.Deps) *maintenance.Collector {
	return maintenance.New(cfg, deps)
}

// CheckTree has moved.
//
// Deprecated: Use [maintenance.CheckTree].
func CheckTree(s State) []maintenance.Finding { return maintenance.CheckTree(s) }
