package admin

import (
	"github.com/spokefs/spokefs/prefetch"
)

// PrefetchReport is the prefetch cache's report for one namespace.
type PrefetchReport struct {
	Namespace string `json:"namespace"`
	prefetch.Report
}
