package hubnode

import (
	"testing"

	"github.com/spokefs/spokefs/fabric/system"
)

// A hub may lose the means to sign, as when its standby on another kind of store takes over.
func TestASpokeIsRevokedAlthoughTheHubCannotSign(t *testing.T) {
	t.Parallel()
	h, ctx := hubWithMain(t, t.TempDir()), t.Context()
	west := system.Spoke{Name: "west", Grants: []system.Grant{{Namespace: "main", DirectReads: true, DirectWrites: true}}}
	_, err := h.hub.system.Change(ctx, "set spoke", system.Command{SetSpoke: &west})
	must(t, err)
	must(t, h.Revoke(ctx, "west"))
}
