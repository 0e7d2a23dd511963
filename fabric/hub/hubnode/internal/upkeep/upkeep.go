// Package upkeep has the admin operations that look after a hub's bucket and its metadata.
package upkeep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/collect"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/adminop"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/backups"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/fsck"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/hub/maintenance"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/notice"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage"
)

// Admin collects garbage, scrubs, repairs and rotates keys on demand.
type Admin struct {
	hub  *adminop.Hub
	node *Node
}

// Node is what else an Admin needs of a hub node.
type Node struct {
	Stored, Plain storage.Bucket // possibly encrypted, and decrypted

	Rollback *backups.Guard
	Slog     *slog.Logger
	// Leader returns a client of the node that leads a namespace, or nil if this node does.
	Leader func(ctx context.Context, ns string) (*admin.Client, error)
	// CheckKeys reads the data keys, and describes those that the bucket has lost. FsckKeys can also write them back.
	CheckKeys func(context.Context) (problem string, _ error)
	FsckKeys  func(ctx context.Context, repair bool) []admin.Problem
	// Compare compares the replicas of a namespace, or of the system group if ns is "".
	Compare func(ns string) fsck.Compare
}

// NewAdmin returns the operations of a hub. The zero Admin has those of a spoke, which fail.
func NewAdmin(hub *adminop.Hub, node *Node) Admin { return Admin{hub, node} }

// Garbage implements ops.Node.
func (a Admin) Garbage(ctx context.Context, name string) (out admin.Garbage, err error) {
	s, err := a.hub.Namespace(ctx, "gc", name)
	if err != nil {
		return out, err
	}
	r, err := s.Collector.Report(ctx)
	if err != nil {
		return out, &fabric.Error{Op: "gc", Code: fabric.Unavailable, Err: err}
	}
	s.Meter.MeasureSoon() // so that the status does not contradict this report
	for fate, t := range r.Packs {
		out.Kinds = append(out.Kinds, admin.GarbageKind{
			Kind: collect.Fate(fate).String(), Objects: t.Objects, Bytes: t.Bytes, Live: t.Live,
		})
	}
	out.Kinds = append(out.Kinds, admin.GarbageKind{Kind: "unknown", Objects: r.Unknown.Objects, Bytes: r.Unknown.Bytes})
	out.Unknown = r.Keys
	out.Missing = r.Missing
	out.MissingPacks = r.MissingPacks
	return out, nil
}

// Collect implements ops.Node. If the last collection still waits, the caller gets a warning and no error.
func (a Admin) Collect(ctx context.Context, name string) error {
	s, release, err := a.hub.Leading(ctx, "gc", name)
	if err != nil {
		return err
	}
	defer release()
	ctx, cancel := context.WithCancel(ctx) // canceled at shutdown too, which must not wait for this call
	defer cancel()
	defer context.AfterFunc(s.Ctx, cancel)()
	if err := a.node.Rollback.LookAt(ctx, s); err != nil {
		return err
	}
	if a.node.Rollback.Unconfirmed(s) {
		notice.Send(ctx, "nothing is deleted until you run 'spokefs hub confirm', because the namespace was restored or rolled back")
	} else {
		err = s.Collector.Reap(ctx)
	}
	return cmp.Or(err, a.collect(ctx, s))
}

// collect finds new garbage, whether or not the old could be deleted.
func (a Admin) collect(ctx context.Context, s *serving.Namespace) error {
	err := s.Collector.Collect(ctx)
	v, done := s.State.View()
	defer done()
	if !errors.Is(err, fabric.Precondition) {
		return err
	}
	grace := maintenance.Config{Orphan: a.hub.Config.Orphan.Duration}.WithDefaults().Orphan
	notice.Send(ctx, "nothing was collected: "+whyNotCollected(namespace.GetCollection(v), grace))
	return nil
}

func whyNotCollected(last namespace.Collection, grace time.Duration) string {
	if last.Stage != namespace.Sweeping {
		return "the namespace or its leader changed during the collection; run the command again"
	}
	return fmt.Sprintf("the last collection's garbage must be deleted first. That waits until %s (hub.orphan), "+
		"and until every spoke has renewed its lease", adminop.TimeOf(last.Since).Add(grace).UTC().Format(time.RFC3339))
}

// Undelete implements ops.Node.
func (a Admin) Undelete(ctx context.Context, u admin.Undelete) (int, error) {
	s, release, err := a.hub.Leading(ctx, "undelete", u.Namespace)
	if err != nil {
		return 0, err
	}
	defer release()
	return s.Collector.Undelete(ctx, u.Packs)
}

// Verify implements ops.Node.
func (a Admin) Verify(ctx context.Context, step admin.ScrubStep) (admin.Verified, error) {
	s, release, err := a.hub.Leading(ctx, "scrub", step.Namespace)
	if err != nil {
		return admin.Verified{}, err
	}
	defer release()
	if step.After == 0 { // the packs would pass with the keys in memory
		problem, err := a.node.CheckKeys(ctx)
		if err != nil {
			return admin.Verified{}, &fabric.Error{Op: "scrub", Code: fabric.Unavailable, Err: err}
		}
		if problem != "" {
			return admin.Verified{}, &fabric.Error{Op: "scrub", Code: fabric.Precondition, Err: errors.New(problem)}
		}
	}
	v, err := s.Collector.Verify(ctx, step.After, step.OnlyBad)
	return admin.Verified(v), err
}

// Heal implements ops.Node.
func (a Admin) Heal(ctx context.Context, name string) (admin.Damage, error) {
	s, release, err := a.hub.Leading(ctx, "scrub", name)
	if err != nil {
		return admin.Damage{}, err
	}
	defer release()
	d, err := s.Collector.Heal(ctx)
	return admin.Damage(d), err
}

// Fsck checks one namespace or all. A repair runs at each namespace's leader. A check that cannot finish is reported as a
// problem, not as an error.
func (a Admin) Fsck(ctx context.Context, f admin.Fsck) (out []admin.Problem, err error) {
	if err := a.hub.Only("fsck"); err != nil {
		return nil, err
	}
	if _, err := a.hub.Namespaces.Get(f.Namespace); err != nil && f.Namespace != "" {
		return nil, err
	}
	out = a.node.FsckKeys(ctx, f.Repair)
	out = append(out, fsck.Collect("", func(note fsck.Note) error {
		_, err := a.node.Compare("").Check(ctx, note)
		return err
	})...)
	for _, s := range a.hub.Namespaces.All() {
		if f.Namespace == "" || f.Namespace == s.Info.Name {
			out = append(out, a.fsckNamespace(ctx, s, f)...)
		}
	}
	return out, nil
}

func (a Admin) fsckNamespace(ctx context.Context, s *serving.Namespace, f admin.Fsck) []admin.Problem {
	f.Namespace = s.Info.Name
	if !f.Repair {
		return a.checked(s).Check(ctx)
	}
	leaderChanged := func(err error) bool { return errors.Is(err, serving.ErrNotLeader) }
	found, err := retry.Race(leaderChanged, func() ([]admin.Problem, error) { return a.repairAtLeader(ctx, f) })
	if err != nil {
		return []admin.Problem{{Namespace: f.Namespace, What: fsck.Unfinished + err.Error()}}
	}
	return found
}

// repairAtLeader repairs and then checks a namespace, at this node or at the one that leads it.
func (a Admin) repairAtLeader(ctx context.Context, f admin.Fsck) ([]admin.Problem, error) {
	leader, err := a.node.Leader(ctx, f.Namespace)
	if err != nil {
		return nil, err
	}
	if leader != nil {
		// After a failure this node may lead. If it does not, the error below says where to run the command.
		if found, err := leader.Fsck(ctx, f); err == nil {
			ofWholeHub := func(p admin.Problem) bool { return p.Namespace == "" && p.Repaired == "" } // this node has reported those
			return slices.DeleteFunc(found, ofWholeHub), nil
		}
	}
	s, release, err := a.hub.Leading(ctx, "repair", f.Namespace)
	if err != nil {
		return nil, err
	}
	defer release()
	return a.checked(s).Repair(ctx), nil
}

func (a Admin) checked(s *serving.Namespace) fsck.Namespace {
	return fsck.Namespace{Namespace: s, Compare: a.node.Compare(s.Info.Name), Slog: a.node.Slog}
}
