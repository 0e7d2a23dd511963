package cluster

import (
	"fmt"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
)

// awaitFinding waits until "spokefs status" at a node names a problem. At a hub, that covers the whole fabric.
func awaitFinding(t *testing.T, n *harness.Node, code string) {
	t.Helper()
	wanted := func(f admin.Finding) bool { return f.Code == code }
	harness.Eventually(t, "the status has "+code, func() error {
		s, err := n.Admin.Status(t.Context())
		if err == nil && len(s.Groups) > 0 && !slices.ContainsFunc(s.Findings, wanted) {
			var view admin.Fabric
			view, err = n.Admin.Fabric(t.Context())
			s.Findings = view.Findings
		}
		if err == nil && !slices.ContainsFunc(s.Findings, wanted) {
			err = fmt.Errorf("it has %+v", s.Findings)
		}
		return err
	})
}
