package serving

import (
	"context"

	"github.com/spokefs/spokefs/fabric/hubnode/internal/adminop"
)

// Finder finds the namespace that an admin operation names. It is nil at a spoke, so an operation must pass Hub.Only before
// it uses a field. The methods begin with that check.
type Finder struct {
	Hub *adminop.Hub
	*Set
}

// Synced returns a namespace with all changes that were committed before the call.
func (f *Finder) Synced(ctx context.Context, op, name string) (*Namespace, error) {
	if f == nil {
		return nil, (*adminop.Hub)(nil).Only(op)
	}
	return f.Set.Synced(ctx, name)
}

// Leading is Synced and Namespace.Lead, for an operation that only the namespace's leader can perform.
func (f *Finder) Leading(ctx context.Context, op, name string) (s *Namespace, release func(), err error) {
	if s, err = f.Synced(ctx, op, name); err == nil {
		release, err = s.Lead(ctx, op)
	}
	return s, release, err
}
