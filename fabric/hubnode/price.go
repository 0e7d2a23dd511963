package hubnode

import (
	"context"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

// EgressPrice implements ops.Node.
func (a Admin) EgressPrice(ctx context.Context) (admin.EgressPrice, error) {
	if err := a.onlyHub("get the egress price"); err != nil {
		return admin.EgressPrice{}, err
	}
	v, done, err := a.hub.view(ctx)
	if err != nil {
		return admin.EgressPrice{}, err
	}
	defer done()
	return admin.EgressPrice(system.GetEgressPrice(v)), nil
}

// SetEgressPrice implements ops.Node.
func (a Admin) SetEgressPrice(ctx context.Context, p admin.EgressPrice) error {
	const op = "set the egress price"
	if err := a.onlyHub(op); err != nil {
		return err
	}
	_, err := a.hub.change(ctx, op, system.Command{SetEgressPrice: new(system.EgressPrice(p))})
	return err
}
