// Package fsck checks and repairs the namespaces of a hub node, which may be running or stopped. A check that cannot
// finish is reported as one more problem, so that what it has found or repaired until then is not lost.
package fsck

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/hub/maintenance"
	"github.com/spokefs/spokefs/internal/crash"
	"github.com/spokefs/spokefs/internal/invariant"
)

// Namespace is a namespace of a running node.
type Namespace struct {
	*serving.Namespace
	Compare Compare
	Slog    *slog.Logger
}

// Note takes what a check has found.
type Note func(...maintenance.Finding)

// Check checks the namespace after this node has caught up with its log.
func (n Namespace) Check(ctx context.Context) []admin.Problem {
	return Collect(n.Info.Name, func(note Note) error {
		_, err := n.Compare.Check(ctx, note)
		return errors.Join(err, n.examine(ctx, note))
	})
}

// Repair repairs the namespace and then checks it. This node must lead it.
func (n Namespace) Repair(ctx context.Context) []admin.Problem {
	return Collect(n.Info.Name, func(note Note) error {
		differ, err := n.Compare.Check(ctx, note)
		if err != nil {
			return err
		}
		if differ { // a repair is applied at every node, also at those that are right
			return errors.New("nothing is repaired while the hub's nodes differ")
		}
		if err := n.repair(ctx, note); err != nil {
			return err
		}
		return n.examine(ctx, note)
	})
}

func (n Namespace) examine(ctx context.Context, note Note) error {
	if err := n.Sync(ctx); err != nil {
		return err
	}
	return errors.Join(examine(ctx, n.Collector, note), n.examineImports(ctx, note))
}

// repair reports and logs each repair. Packs come first, because file sizes are checked against their index.
func (n Namespace) repair(ctx context.Context, note Note) error {
	ofPacks, packsErr := n.Collector.CheckPacks(ctx, true)
	ofTree, treeErr := n.Engine.RepairFound(ctx, n.Collector.TreeProblems)
	for _, f := range append(ofPacks, ofTree...) {
		if f.Repaired != "" {
			n.Slog.Warn("fsck made a repair", "namespace", n.Info.Name, "ino", f.Ino, "problem", f.What, "repair", f.Repaired)
			note(f)
		}
	}
	return errors.Join(packsErr, treeErr)
}

// Unfinished begins the problem that reports a failure of fsck itself.
const Unfinished = "fsck did not finish: "

// Collect collects what run reports about a namespace. A failure of run becomes one more finding, so that the repairs
// made before it are still reported.
func Collect(name string, run func(note Note) error) (out []admin.Problem) {
	note := func(found ...maintenance.Finding) {
		for _, f := range found {
			out = append(out, admin.Problem{Namespace: name, Ino: f.Ino, What: f.What, Repaired: f.Repaired})
		}
	}
	defer func() {
		r := recover()
		if _, bug := r.(invariant.Violation); bug {
			crash.Recovered(r)
		}
		if r != nil { // the state panics on a record that it cannot decode
			note(maintenance.Finding{What: fmt.Sprintf("%v: replace this hub node, or restore a backup", r)})
		}
	}()
	if err := run(note); err != nil {
		note(maintenance.Finding{What: Unfinished + err.Error()})
	}
	return out
}

func examine(ctx context.Context, c *maintenance.Collector, note Note) error {
	problems, err := c.TreeProblems()
	if err != nil {
		return err
	}
	for _, p := range problems {
		note(maintenance.Finding{Ino: p.Ino, What: p.What})
	}
	found, err := c.CheckPacks(ctx, false)
	note(found...)
	return err
}
