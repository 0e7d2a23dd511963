// Package adminop has what the admin operations of a hub share: the system group, the namespaces, the refusal at a spoke,
// and the limits of a tenant's admin.
package adminop

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/systemgroup"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/system"
)

// Committer commits an operator's change, with what must accompany it.
type Committer interface {
	Set(ctx context.Context, op string, c system.Command) error
	// SetAccount is Set for users, groups and tokens. With mustExist it returns NotExist unless it changes an existing one.
	SetAccount(ctx context.Context, op string, c system.Command, mustExist bool) error
	ChangeResidency(ctx context.Context, op string, change system.ResidencyChange) error
	// Refresh makes the colocated spoke show a change, and RecordForRestores makes a restore repeat one. Set calls both.
	Refresh(context.Context) error
	RecordForRestores(context.Context, system.Command) error
}

// Hub is the node at which an operation runs. It is nil at a spoke, so an operation must pass Only before it uses a field.
// The other methods and List begin with that check.
type Hub struct {
	*systemgroup.Group
	Namespaces *serving.Set
	Commit     Committer
	Config     *config.Hub
}

// Only refuses an operation at a spoke.
func (h *Hub) Only(op string) error {
	if h == nil {
		return &fabric.Error{Op: op, Code: fabric.Unsupported, Err: errors.New("this node is a spoke; run this command at the hub")}
	}
	return nil
}

// View returns the system group's state, including everything committed before the call.
func (h *Hub) View(ctx context.Context, op string) (kv.View, func(), error) {
	if err := h.Only(op); err != nil {
		return nil, nil, err
	}
	return h.Synced(ctx)
}

// Namespace returns a namespace with all changes that were committed before the call.
func (h *Hub) Namespace(ctx context.Context, op, name string) (*serving.Namespace, error) {
	if err := h.Only(op); err != nil {
		return nil, err
	}
	return h.Namespaces.Synced(ctx, name)
}

// Leading is Namespace and serving.Namespace.Lead, for an operation that only the namespace's leader can perform.
func (h *Hub) Leading(ctx context.Context, op, name string) (s *serving.Namespace, release func(), err error) {
	s, err = h.Namespace(ctx, op, name)
	if err != nil {
		return nil, nil, err
	}
	release, err = s.Lead(ctx, op)
	return s, release, err
}

// Set is Committer.Set.
func (h *Hub) Set(ctx context.Context, op string, c system.Command) error {
	if err := h.Only(op); err != nil {
		return err
	}
	return h.Commit.Set(ctx, op, c)
}

// SetAccount is Committer.SetAccount.
func (h *Hub) SetAccount(ctx context.Context, op string, c system.Command, mustExist bool) error {
	if err := h.Only(op); err != nil {
		return err
	}
	return h.Commit.SetAccount(ctx, op, c, mustExist)
}

// List reads records of the system group.
func List[T any](ctx context.Context, h *Hub, op string, all func(v kv.View) iter.Seq[T]) ([]T, error) {
	v, done, err := h.View(ctx, op)
	if err != nil {
		return nil, err
	}
	defer done()
	out := []T{}
	for x := range all(v) {
		out = append(out, x)
	}
	return out, nil
}

// Visible reports whether the caller may see what belongs to a tenant, or to the hub itself if that is "".
func Visible(ctx context.Context, tenant string) bool {
	caller := admin.TenantOf(ctx)
	return caller == "" || caller == tenant
}

// Confined limits a command to the caller's tenant, and checks that the tenant that it names exists. That keeps a
// mistyped name from raising the cluster version.
func Confined(ctx context.Context, v kv.View, op string, c system.Command) (system.Command, error) {
	c.For = admin.TenantOf(ctx)
	if name := c.NamedTenant(); name != "" {
		if _, ok := system.GetTenant(v, name); !ok || !Visible(ctx, name) {
			return c, &fabric.Error{Op: op, Code: fabric.NotExist, Err: fmt.Errorf("tenant %.80q does not exist", name)}
		}
	}
	return c, nil
}

// TimeOf returns a stored time as the admin API shows it, where 0 is the zero time.
func TimeOf(t fabric.Time) time.Time {
	if t == 0 {
		return time.Time{}
	}
	return time.Unix(0, int64(t)).UTC()
}

// WithOp adds the name of the operation or object to an error, and keeps its code.
func WithOp(what string, err error) error {
	if err == nil {
		return nil
	}
	return &fabric.Error{Op: what, Code: fabric.CodeOf(err), Err: err}
}

// minPeriod is the shortest period of an import's or export's schedule.
const minPeriod = 10 * time.Second

// CheckPeriod refuses a period that is too short. nil and 0 are allowed.
func CheckPeriod(every *time.Duration) error {
	if every != nil && *every != 0 && *every < minPeriod {
		return fmt.Errorf("the period must be at least %v, or 0 for no schedule, got %v", minPeriod, *every)
	}
	return nil
}
