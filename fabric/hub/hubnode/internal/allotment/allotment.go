// Package allotment holds a tenant to its limit of bytes. The system group divides the limit among the tenant's namespaces, and
// each namespace enforces its allotment as the quota of its root. That quota is never above the allotment.
package allotment

import (
	"cmp"
	"context"
	"fmt"
	"math"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/raftgroup"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/systemgroup"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
)

// Allotter changes a namespace's allotment and its root's quota together, under Namespace.Allotting. It raises the allotment
// first and lowers the quota first, so a crash in between leaves the tenant within its limit.
type Allotter struct {
	system     *systemgroup.Group
	namespaces *serving.Set
}

// New returns the Allotter of a node.
func New(sg *systemgroup.Group, namespaces *serving.Set) *Allotter {
	return &Allotter{system: sg, namespaces: namespaces}
}

// unallotted returns what the tenant's other namespaces leave of its limit. One whose quota was lowered below its usage
// counts with that usage.
func (al *Allotter) unallotted(v kv.View, t system.Tenant, except string) int64 {
	var taken int64
	for _, n := range system.TenantNamespaces(v, t.Name) {
		if n.Info.Name == except {
			continue
		}
		if s, err := al.namespaces.Get(n.Info.Name); err == nil {
			n.Bytes = max(n.Bytes, s.UsedBytes())
		}
		taken = AddBytes(taken, n.Bytes)
	}
	return max(t.MaxBytes-taken, 0)
}

func overLimit(op string, t system.Tenant, left int64) error {
	return &fabric.Error{Op: op, Code: fabric.Quota, Err: fmt.Errorf(
		"tenant %s is limited to %d bytes, of which its other namespaces leave %d; lower their quotas, and delete what exceeds them",
		t.Name, t.MaxBytes, left)}
}

// First checks the quota of a new namespace, or chooses one if the tenant's limit requires that: an equal part
// for each namespace that the tenant may have, and at most what is left.
func (al *Allotter) First(v kv.View, op string, n *system.Namespace) error {
	t, _ := system.GetTenant(v, n.Tenant)
	if _, exists := system.GetNamespace(v, n.Info.Name); exists || t.MaxBytes == 0 {
		return nil
	}
	left := al.unallotted(v, t, "")
	if n.Bytes = cmp.Or(n.Bytes, min(left, max(t.MaxBytes/int64(max(t.MaxNamespaces, 1)), 1))); n.Bytes == 0 || n.Bytes > left {
		return overLimit(op, t, left)
	}
	return nil
}

// allot calls setQuota, which gives the root of a tenant's namespace a quota of bytes, if the tenant's limit allows that.
func (al *Allotter) allot(ctx context.Context, s *serving.Namespace, bytes int64, setQuota func() error) error {
	op := "quota of namespace " + s.Info.Name
	s.Allotting.Lock()
	defer s.Allotting.Unlock()
	v, done, err := al.system.Synced(ctx)
	if err != nil {
		return err
	}
	n, _ := system.GetNamespace(v, s.Info.Name)
	t, _ := system.GetTenant(v, n.Tenant)
	left := al.unallotted(v, t, s.Info.Name)
	done()
	record := func() error {
		_, err := al.system.Change(ctx, op, system.Command{SetAllotment: &system.Allotment{Namespace: s.Info.Name, Bytes: bytes}})
		return err
	}
	first, second := record, setQuota
	if bytes > 0 && bytes <= n.Bytes {
		first, second = setQuota, record
	} else if t.MaxBytes > 0 && bytes > left {
		return overLimit(op, t, left)
	}
	if err := first(); err != nil {
		return err
	}
	return second()
}

// allotment returns a namespace's allotment according to this node's replica, and whether its quota exceeds that.
func (al *Allotter) allotment(s *serving.Namespace) (bytes int64, exceeded bool) {
	v, done := al.system.State.View()
	n, _ := system.GetNamespace(v, s.Info.Name)
	done()
	quota := s.RootQuota().Bytes
	return n.Bytes, n.Bytes > 0 && (quota == 0 || quota > n.Bytes)
}

// Enforce lowers a namespace's quota to its allotment. It is for the leader.
func (al *Allotter) Enforce(ctx context.Context, s *serving.Namespace) error {
	s.Allotting.Lock()
	defer s.Allotting.Unlock()
	if _, exceeded := al.allotment(s); !exceeded {
		return nil
	}
	if err := al.system.Sync(ctx); err != nil { // an earlier leader may have raised it
		return err
	}
	bytes, exceeded := al.allotment(s)
	if !exceeded {
		return nil
	}
	return s.Engine.SetQuota(ctx, &namespace.SetQuota{Dir: fabric.RootIno, Path: "/", Bytes: bytes, Inodes: s.RootQuota().Inodes})
}

// Await returns once a new namespace has its quota.
func (al *Allotter) Await(ctx context.Context, s *serving.Namespace) error {
	return raftgroup.Await(ctx, func(ctx context.Context) error {
		if s.Engine.Leads() { // which need not wait for its job
			if err := al.Enforce(ctx, s); err != nil {
				return err
			}
		}
		if _, exceeded := al.allotment(s); exceeded {
			return fabric.Unavailable
		}
		return nil
	})
}

// ChangeQuota makes a change that limits a directory to bytes, within the limit of the namespace's tenant.
func (al *Allotter) ChangeQuota(ctx context.Context, s *serving.Namespace, dir fabric.Ino, bytes int64, change func() error) error {
	if s.Tenant == "" || dir != fabric.RootIno {
		return change()
	}
	return al.allot(ctx, s, bytes, change)
}

// AddBytes adds two sizes without overflow.
func AddBytes(a, b int64) int64 { return a + min(b, math.MaxInt64-a) }
