package hubnode

import (
	"context"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

// EgressPrice implements ops.Node.
func (a clusterAdmin) EgressPrice(ctx context.Context) (admin.EgressPrice, error) {
	v, done, err := a.view(ctx, "get the egress price")
	if err != nil {
		return admin.EgressPrice{}, err
	}
	defer done()
	return admin.EgressPrice(system.GetEgressPrice(v)), nil
}

// SetEgressPrice implements ops.Node.
func (a clusterAdmin) SetEgressPrice(ctx context.Context, p admin.EgressPrice) error {
	const op = "set the egress price"
	if err := a.onlyHub(op); err != nil {
		return err
	}
	_, err := a.system.change(ctx, op, system.Command{SetEgressPrice: new(system.EgressPrice(p))})
	return err
}
