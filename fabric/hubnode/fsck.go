package hubnode

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/state"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/pack"
)

// Fsck implements admin.Node.
func (a Admin) Fsck(ctx context.Context, f admin.Fsck) (out []admin.Problem, err error) {
	if err := a.onlyHub("fsck"); err != nil {
		return nil, err
	}
	if _, err := a.hub.namespace(f.Namespace); err != nil && f.Namespace != "" {
		return nil, err
	}
	for _, s := range a.hub.allServed() {
		if name := s.info.Name; f.Namespace == "" || f.Namespace == name {
			out = append(out, findings(name, func(note func(...hub.Finding)) error {
				if f.Repair {
					if err := a.repair(ctx, name, note); err != nil {
						return err
					}
				}
				if err := s.group.sync(ctx); err != nil {
					return err
				}
				return examine(ctx, s.group.state, s.garbage, note)
			})...)
		}
	}
	return out, nil
}

// findings gives what run notes of a namespace. That it fails is one more, so that no repair goes untold.
func findings(name string, run func(note func(...hub.Finding)) error) (out []admin.Problem) {
	note := func(found ...hub.Finding) {
		for _, f := range found {
			out = append(out, admin.Problem{Namespace: name, Ino: f.Ino, What: f.What, Repaired: f.Repaired})
		}
	}
	defer func() {
		if r := recover(); r != nil { // how the state says that a record does not decode
			note(hub.Finding{What: fmt.Sprintf("%v: replace this hub node, or restore a backup", r)})
		}
	}()
	if err := run(note); err != nil {
		note(hub.Finding{What: "fsck did not finish: " + err.Error()})
	}
	return out
}

func examine(ctx context.Context, s hub.State, c *hub.Collector, note func(...hub.Finding)) error {
	note(hub.CheckTree(s)...)
	found, err := c.CheckPacks(ctx, false)
	note(found...)
	return err
}

// repair notes and logs the repairs that it makes. Packs come first: sizes are checked against the index.
func (a Admin) repair(ctx context.Context, name string, note func(...hub.Finding)) error {
	s, err := a.led(ctx, "repair", name)
	if err != nil {
		return err
	}
	ofPacks, packsErr := s.garbage.CheckPacks(ctx, true)
	ofTree, treeErr := s.engine.RepairTree(ctx)
	for _, f := range append(ofPacks, ofTree...) {
		if f.Repaired != "" {
			a.hub.slog.Warn("fsck made a repair", "namespace", name, "ino", f.Ino, "problem", f.What, "repair", f.Repaired)
			note(f)
		}
	}
	return errors.Join(packsErr, treeErr)
}

// FsckOffline is Fsck of a hub node that does not run. A check needs no other node, and sees the state as
// it was last flushed. A repair goes through the log, so the hub must have this node alone.
func FsckOffline(ctx context.Context, cfg config.Hub, f admin.Fsck, on host.Host) ([]admin.Problem, error) {
	if _, err := os.Stat(filepath.Join(cfg.Data, "system")); err != nil {
		return nil, fmt.Errorf("no hub has run in %s: %w", cfg.Data, err)
	}
	if !f.Repair {
		return checkStopped(ctx, cfg, f.Namespace, on)
	}
	if cfg.Cluster != "" {
		return nil, errors.New("the nodes of a hub must agree on a repair: start them, and repair without --offline")
	}
	h, err := Open(ctx, cfg, Deps{Host: on}) // it does not listen
	if err != nil {
		return nil, err
	}
	out, err := Admin{hub: h}.Fsck(ctx, f)
	return out, errors.Join(err, h.Close())
}

func checkStopped(ctx context.Context, cfg config.Hub, only string, on host.Host) (out []admin.Problem, err error) {
	data, err := on.Claim(cfg.Data)
	if err != nil {
		return nil, err
	}
	defer data.Unlock()
	bucket, err := openPlain(ctx, cfg, on)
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
	if list = slices.DeleteFunc(list, func(e disk.Info) bool { return only != "" && e.Name != only }); only != "" && len(list) == 0 {
		return nil, &fabric.Error{Op: "namespace " + only, Code: fabric.NotExist}
	}
	for _, e := range list {
		out = append(out, findings(e.Name, func(note func(...hub.Finding)) error {
			return examineFolder(ctx, all, e.Name, bucket, on, note)
		})...)
	}
	return out, nil
}

// examineFolder opens the state of a namespace without its log.
func examineFolder(ctx context.Context, all disk.Dir, name string, bucket storage.Bucket, on host.Host, note func(...hub.Finding)) error {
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
		return errors.New("all of it is still in the log: start the node and stop it, or check it while it runs")
	}
	marks, err := state.OpenScratch(dir, "marks")
	if err != nil {
		return err
	}
	defer marks.Close()
	hasher := chunk.New(info.DigestKey)
	store := pack.New(pack.Config{}, pack.Deps{Bucket: bucket, Index: hub.NewIndex(nil, m, on.Now), Hasher: hasher})
	deps := hub.CollectDeps{State: m, Packs: store, Bucket: bucket, Hasher: hasher, Marks: marks, Boot: on.Boot}
	return examine(ctx, m, hub.NewCollector(hub.CollectConfig{}, deps), note)
}
