package hubnode

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/hub/maintenance"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/state"
	"github.com/spokefs/spokefs/internal/base/retry"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/pack"
)

// Fsck checks one namespace or all. A repair runs at each namespace's leader. A check that cannot finish is reported as a
// problem, not as an error.
func (a maintenanceAdmin) Fsck(ctx context.Context, f admin.Fsck) (out []admin.Problem, err error) {
	if err := a.onlyHub("fsck"); err != nil {
		return nil, err
	}
	if _, err := a.namespaces.get(f.Namespace); err != nil && f.Namespace != "" {
		return nil, err
	}
	out = a.keys.fsck(ctx, f.Repair)
	for _, s := range a.namespaces.all() {
		if f.Namespace == "" || f.Namespace == s.info.Name {
			out = append(out, a.fsckNamespace(ctx, s, f)...)
		}
	}
	return out, nil
}

func (a maintenanceAdmin) fsckNamespace(ctx context.Context, s *served, f admin.Fsck) []admin.Problem {
	f.Namespace = s.info.Name
	if !f.Repair {
		return findings(f.Namespace, func(note func(...maintenance.Finding)) error { return s.examine(ctx, note) })
	}
	leaderChanged := func(err error) bool { return errors.Is(err, errNotLeader) }
	found, err := retry.Race(leaderChanged, func() ([]admin.Problem, error) { return a.repairAtLeader(ctx, f) })
	if err != nil {
		return []admin.Problem{{Namespace: f.Namespace, What: unfinished + err.Error()}}
	}
	return found
}

// repairAtLeader repairs and then checks a namespace, at this node or at the one that leads it.
func (a maintenanceAdmin) repairAtLeader(ctx context.Context, f admin.Fsck) ([]admin.Problem, error) {
	link, err := a.nodeLinks.Leader(ctx, f.Namespace)
	if err != nil {
		return nil, err
	}
	if link != nil {
		// After a failure this node may lead. If it does not, the error below says where to run the command.
		if found, err := link.Client().Fsck(ctx, f); err == nil {
			return found, nil
		}
	}
	s, release, err := a.find.leading(ctx, "repair", f.Namespace)
	if err != nil {
		return nil, err
	}
	defer release()
	return findings(f.Namespace, func(note func(...maintenance.Finding)) error {
		if err := a.repair(ctx, s, note); err != nil {
			return err
		}
		return s.examine(ctx, note)
	}), nil
}

// examine checks a namespace after this node has caught up with its log.
func (s *served) examine(ctx context.Context, note func(...maintenance.Finding)) error {
	if err := s.group.sync(ctx); err != nil {
		return err
	}
	return errors.Join(examine(ctx, s.group.state, s.collector, note), s.examineImports(ctx, note))
}

// unfinished begins the problem that reports a failure of fsck itself.
const unfinished = "fsck did not finish: "

// findings collects what run reports about a namespace. A failure of run becomes one more finding, so that the repairs
// made before it are still reported.
func findings(name string, run func(note func(...maintenance.Finding)) error) (out []admin.Problem) {
	note := func(found ...maintenance.Finding) {
		for _, f := range found {
			out = append(out, admin.Problem{Namespace: name, Ino: f.Ino, What: f.What, Repaired: f.Repaired})
		}
	}
	defer func() {
		if r := recover(); r != nil { // the state panics on a record that it cannot decode
			note(maintenance.Finding{What: fmt.Sprintf("%v: replace this hub node, or restore a backup", r)})
		}
	}()
	if err := run(note); err != nil {
		note(maintenance.Finding{What: unfinished + err.Error()})
	}
	return out
}

func examine(ctx context.Context, s hub.State, c *maintenance.Collector, note func(...maintenance.Finding)) error {
	note(maintenance.CheckTree(s)...)
	found, err := c.CheckPacks(ctx, false)
	note(found...)
	return err
}

// repair reports and logs each repair. Packs come first, because file sizes are checked against their index.
func (a maintenanceAdmin) repair(ctx context.Context, s *served, note func(...maintenance.Finding)) error {
	ofPacks, packsErr := s.collector.CheckPacks(ctx, true)
	ofTree, treeErr := s.engine.RepairTree(ctx)
	for _, f := range append(ofPacks, ofTree...) {
		if f.Repaired != "" {
			a.slog.Warn("fsck made a repair", "namespace", s.info.Name, "ino", f.Ino, "problem", f.What, "repair", f.Repaired)
			note(f)
		}
	}
	return errors.Join(packsErr, treeErr)
}

// FsckOffline is Fsck for a stopped hub node. A check needs no other node and sees the state as it was last flushed. A
// repair goes through the log, so it requires a hub of one node.
func FsckOffline(ctx context.Context, cfg config.Hub, f admin.Fsck, on host.Host) ([]admin.Problem, error) {
	if _, err := os.Stat(filepath.Join(cfg.Data, "system")); err != nil {
		return nil, fmt.Errorf("no hub has run in %s: %w", cfg.Data, err)
	}
	if !f.Repair {
		return checkStopped(ctx, cfg, f.Namespace, on)
	}
	if cfg.Cluster != "" {
		return nil, errors.New("a hub with several nodes cannot be repaired offline: start the nodes, and run fsck without --offline")
	}
	h, err := Open(ctx, cfg, Deps{Host: on}) // it does not listen
	if err != nil {
		return nil, err
	}
	out, err := h.admin().Fsck(ctx, f)
	return out, errors.Join(err, h.Close())
}

func checkStopped(ctx context.Context, cfg config.Hub, only string, on host.Host) (out []admin.Problem, err error) {
	data, err := on.Claim(cfg.Data)
	if err != nil {
		return nil, err
	}
	defer data.Unlock()
	bucket, err := hubbucket.OpenDecrypted(ctx, cfg, on)
	if err != nil {
		return nil, err
	}
	all, err := data.Dir.Dir("namespaces")
	if err != nil {
		return nil, err
	}
	list, err := all.List()
	if err != nil {
		return nil, err
	}
	if list = slices.DeleteFunc(list,
		func(e disk.Info) bool { return only != "" && nameOfDir(e.Name) != only }); only != "" && len(list) == 0 {
		return nil, &fabric.Error{Op: "namespace " + only, Code: fabric.NotExist}
	}
	for _, e := range list {
		out = append(out, findings(nameOfDir(e.Name), func(note func(...maintenance.Finding)) error {
			return examineDir(ctx, all, e.Name, bucket, on, note)
		})...)
	}
	return out, nil
}

// nameOfDir returns the name of the namespace in a directory.
func nameOfDir(localName string) string {
	name, _, _ := strings.Cut(localName, ".")
	return name
}

// examineDir opens the state of a namespace without its log.
func examineDir(
	ctx context.Context, all disk.Dir, name string, bucket storage.Bucket, on host.Host, note func(...maintenance.Finding),
) error {
	dir, err := all.Dir(name)
	if err != nil {
		return err
	}
	stateDir, err := dir.Dir("state")
	if err != nil {
		return err
	}
	m, err := state.Open(state.Config{}, stateDir)
	if err != nil {
		return err
	}
	defer m.Close()
	v, done := m.View()
	info, ok := namespace.GetInfo(v)
	if done(); !ok {
		return errors.New("state has not been flushed from the Raft log yet; start and stop the node once, or run fsck online")
	}
	marks, err := state.OpenScratch(dir, "marks")
	if err != nil {
		return err
	}
	defer marks.Close()
	hasher := chunk.New(info.DigestKey)
	store := pack.New(pack.Config{}, pack.Deps{Bucket: bucket, Index: hub.NewIndex(nil, m, on.Now), Hasher: hasher})
	deps := maintenance.Deps{State: m, Packs: store, Bucket: bucket, Hasher: hasher, Marks: marks, Boot: on.Boot}
	defer examineImportsOffline(m, note)
	return examine(ctx, m, maintenance.New(maintenance.Config{}, deps), note)
}
