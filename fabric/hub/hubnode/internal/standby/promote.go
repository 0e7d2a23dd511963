package standby

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/audit"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/hub/state"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/pack"
)

// promotionPlan is how far each group had got when the standby stopped following.
type promotionPlan struct {
	Groups  []plannedGroup `json:"groups"` // the system group first
	Missing []string       `json:"missing,omitempty"`
	Term    fabric.Term    `json:"term"`
}

type plannedGroup struct {
	Dir    string    `json:"dir"`
	Stream string    `json:"stream,omitempty"`
	AsOf   time.Time `json:"as_of"`
	Sealed bool      `json:"sealed,omitempty"`
}

func (p *promotionPlan) outcome() replica.Outcome {
	o := replica.Outcome{Streams: map[string]replica.Copied{}}
	for _, g := range p.Groups {
		o.Streams[g.Stream] = replica.Copied{AsOf: g.AsOf, Sealed: g.Sealed}
	}
	return o
}

// promote turns the data directory into a hub's. Each step can be repeated.
func (s *Standby) promote(ctx context.Context) error {
	if s.record.Plan == nil {
		if err := s.claim(ctx); err != nil {
			return err
		}
	}
	if err := s.save(); err != nil {
		return err
	}
	if err := s.copy.applyPlan(ctx, s.record.Plan, s.deps); err != nil {
		return err
	}
	r, dir := s.copy.replica, s.copy.dir
	cluster, err := pack.OwnerOf(ctx, r.Stored)
	if err != nil {
		return err
	}
	identityErr := s.deps.CreateIdentity(dir, s.copy.cfg.Name)
	if err := errors.Join(identityErr, hubbucket.BeginGeneration(ctx, r.Stored, dir),
		datadir.WriteNumber(dir, datadir.TermFile, uint64(s.record.Plan.Term)),
		disk.WriteFile(dir, "cluster", []byte(cluster))); err != nil {
		return err
	}
	if err := r.Next().Finish(ctx, s.record.Plan.outcome()); err != nil {
		return err
	}
	if err := errors.Join(dir.RemoveAll(datadir.StandbyFile), dir.Sync()); err != nil {
		return err
	}
	s.record = standbyRecord{}
	s.deps.Log.Info("promoted; starting as the hub")
	return nil
}

// claim fences the old hub, takes the last of its changes, and makes the plan.
func (s *Standby) claim(ctx context.Context) error {
	if err := s.save(); err != nil {
		return err
	}
	err := s.copy.replica.Next().Claim(ctx, s.record.ID)
	if errors.Is(err, storage.ErrExist) {
		return &fatalError{errors.New("another standby was promoted first")}
	}
	if err != nil {
		return err
	}
	if err := s.copy.catchUp(ctx); err != nil {
		return err
	}
	if wait := s.copy.stopsWithin(); wait > 0 {
		s.deps.Log.Info("waiting for the old hub to stop", "wait", wait)
		if !retry.Sleep(ctx, wait) {
			return ctx.Err()
		}
		if err := s.copy.catchUp(ctx); err != nil {
			return err
		}
	}
	if replaced, err := s.authority.forPromotion(ctx); err != nil {
		return err
	} else if replaced {
		s.deps.Log.Warn("promoting without the recovery key, so spokes must join again, and S3 keys and passwords must be set again")
	}
	if err := s.copy.groups[0].UnpackNewest(ctx, audit.DirName, s.copy.dir); replica.IsDamage(err) {
		s.deps.Log.Error("the copy of the admin audit is damaged; promoting without it", "err", err)
	} else if err != nil {
		return err
	}
	s.report(ctx, nil, true)
	plan := s.copy.plan()
	if err := s.copy.close(); err != nil {
		return err
	}
	s.record.Plan = plan
	return nil
}

// stopsWithin returns how long after the claim the old hub can still serve, or 0 if waiting would prove nothing.
func (c *hubCopy) stopsWithin() (longest time.Duration) {
	for _, g := range c.groups {
		if g.State() != nil && !g.Sealed() {
			longest = max(longest, g.At().StopsWithin)
		}
	}
	return longest
}

func (c *hubCopy) plan() *promotionPlan {
	p := &promotionPlan{}
	for _, g := range c.groups {
		if g.State() == nil {
			p.Missing = append(p.Missing, g.namespace.Info.Name)
			continue
		}
		p.Groups = append(p.Groups, plannedGroup{Dir: g.at, Stream: g.stream, AsOf: g.At().AsOf, Sealed: g.Sealed()})
		p.Term = max(p.Term, g.At().Term)
	}
	return p
}

// applyPlan edits the closed state. A sealed group has lost nothing, so its sessions, locks and handles go on. Any other
// is treated as after a restore.
func (c *hubCopy) applyPlan(ctx context.Context, p *promotionPlan, deps Deps) error {
	for i, g := range p.Groups {
		var later AccessChanges
		var err error
		if !g.Sealed {
			if later, err = deps.AccessChangesSince(ctx, c.replica.Plain, g.AsOf); err != nil {
				return err
			}
		}
		if i == 0 {
			err = datadir.EditState(c.dir, g.Dir, state.Config{Apply: system.Apply}, func(m *state.Machine) error {
				promotion := &system.Promotion{Number: c.replica.Next().Number, Missing: p.Missing}
				if err := datadir.ApplyOffline(m, system.Command{Promote: promotion}); err != nil || g.Sealed {
					return err
				}
				return later.Replay(m, deps.Log)
			})
		} else {
			err = datadir.EditState(c.dir, g.Dir, state.Config{Apply: datadir.ApplyNamespace}, func(m *state.Machine) error {
				if g.Sealed {
					return nil
				}
				return continueHistory(m, later, deps.Host)
			})
		}
		if err != nil {
			return fmt.Errorf("%s: %w", g.Dir, err)
		}
	}
	return nil
}

// continueHistory begins the history that follows a promotion with a loss.
func continueHistory(m *state.Machine, later AccessChanges, h host.Host) error {
	v, done := m.View()
	info, hasRoot := namespace.GetInfo(v)
	done()
	if !hasRoot {
		return nil
	}
	next := &namespace.Reborn{History: namespace.PromotedHistory(info.History)}
	if _, err := datadir.ApplyOpOffline(m, fabric.Time(h.Now().UnixNano()), namespace.Origin{}, next); err != nil {
		return err
	}
	return later.ReplaySettings(m, info.ID, h)
}

// Unpack fills an empty directory with the state that a promotion would serve now. It only reads the standby's bucket.
func Unpack(ctx context.Context, cfg config.Hub, dir disk.Dir, deps Deps) (groups []Group, err error) {
	c := hubCopy{cfg: cfg, dir: dir, now: deps.Now, memory: deps.Memory}
	if c.replica, err = OpenReplica(ctx, cfg, deps.Host); err != nil {
		return nil, err
	}
	defer c.close()
	if err := c.catchUp(ctx); err != nil {
		return nil, err
	}
	if err := c.unpackAuthority(ctx); err != nil {
		return nil, err
	}
	groups = describeGroups(c.report())
	plan := c.plan()
	var present []system.Namespace
	for _, g := range c.groups[1:] {
		if !slices.Contains(plan.Missing, g.namespace.Info.Name) {
			present = append(present, g.namespace)
		}
	}
	if err := errors.Join(c.keepOnly(present), c.close()); err != nil {
		return nil, err
	}
	return groups, c.applyPlan(ctx, plan, deps)
}
