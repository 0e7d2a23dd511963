package hubnode

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// Outcome implements ops.Node.
func (a treeAdmin) Outcome(ctx context.Context, id fabric.OpID) (namespace.Outcome, error) {
	name, from, err := namespace.ParseOpID(id)
	if err != nil {
		return namespace.Outcome{}, err
	}
	s, err := a.find.synced(ctx, "outcome", name)
	if err != nil {
		return namespace.Outcome{}, err
	}
	v, done := s.group.state.View()
	defer done()
	return namespace.OutcomeOf(v, from), nil
}
