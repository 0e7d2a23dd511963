package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/consensus"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/state"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage/backup"
	"github.com/spokefs/spokefs/storage/disk"
)

// saver saves a hub's metadata to its bucket: the states of all groups, and the authority that spokes
// trust. With the packs they are all that a new hub needs.
type saver struct {
	hub *Hub
	mu  sync.Mutex // one backup at a time
}

// saved is the name of the checkpoint that is being saved.
const saved = "backup"

// run saves from time to time while this node leads, until the hub closes.
func (s *saver) run() {
	h := s.hub
	tick := time.NewTicker(h.cfg.Backup.Every.Duration)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-h.ctx.Done():
			return
		}
		if _, ours, _ := h.system.log.Leading(); !ours {
			continue
		}
		if name, err := s.save(h.ctx); err == nil {
			h.slog.Info("metadata saved", "backup", name)
		} else if h.ctx.Err() == nil {
			h.slog.Error("metadata is not saved", "err", err)
		}
	}
}

// save makes a backup, removes old ones, and gives its name.
func (s *saver) save(ctx context.Context) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.hub
	id, err := h.clusterID()
	if err != nil {
		return "", err
	}
	ca, err := h.dir.Dir("ca")
	if err != nil {
		return "", err
	}
	from, began := []backup.Source{{Path: "ca", Dir: ca}}, time.Now()
	// The system first: each namespace that it names then has a state.
	groups := map[string]*group{"system": h.system}
	order := []string{"system"}
	h.mu.Lock()
	for name, n := range h.served {
		at := path.Join("namespaces", name)
		groups[at], order = n.group, append(order, at)
	}
	h.mu.Unlock()
	for _, at := range order {
		g := groups[at]
		if err := g.sync(ctx); err != nil { // another node may lead it, and be ahead
			return "", err
		}
		if err := g.state.Checkpoint(saved); err != nil {
			return "", err
		}
		defer g.state.Forget(saved)
		dir, err := subfolder(h.dir, path.Join(at, "state", saved))
		if err != nil {
			return "", err
		}
		from = append(from, backup.Source{Path: path.Join(at, "state", "live"), Dir: dir})
	}
	name, err := backup.Save(ctx, h.bucket, id, began, from)
	if err != nil {
		return "", err
	}
	oldest, err := backup.Prune(ctx, h.bucket, h.cfg.Backup.Keep)
	if err != nil {
		return "", err
	}
	return name, h.everywhere(ctx, &namespace.Saved{Oldest: fabric.Time(oldest.UnixNano())})
}

// allServed lists the namespaces at work, by name.
func (h *Hub) allServed() []*served {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.SortedFunc(maps.Values(h.served), func(a, b *served) int { return cmp.Compare(a.info.Name, b.info.Name) })
}

// everywhere commits an op in each namespace.
func (h *Hub) everywhere(ctx context.Context, op namespace.Op) error {
	c := namespace.Command{Wall: wall(), Ops: []namespace.Op{op}}
	for _, s := range h.allServed() {
		if _, err := s.group.propose(ctx, namespace.AppendCommand(nil, &c)); err != nil {
			return err
		}
	}
	return nil
}

func subfolder(dir disk.Dir, at string) (disk.Dir, error) {
	var err error
	for _, name := range segments(at) {
		if dir, err = dir.Dir(name); err != nil {
			return nil, err
		}
	}
	return dir, nil
}

// Backups gives the names of those in a hub's bucket, oldest first.
func Backups(ctx context.Context, cfg HubConfig) ([]string, error) {
	b, err := openPlain(ctx, cfg)
	if err != nil {
		return nil, err
	}
	return backup.List(ctx, b)
}

// RestoreHub fills an empty data folder from a backup in the bucket, the newest if name is "". The hub
// that made it must be gone for good. Its files come back as they were then; sessions of spokes begin
// anew.
func RestoreHub(ctx context.Context, cfg HubConfig, name string, log *slog.Logger) (backup.Manifest, error) {
	var m backup.Manifest
	dir, unlock, err := claim(cfg.Data, log)
	if err != nil {
		return m, err
	}
	defer unlock()
	list, err := dir.List()
	if err != nil {
		return m, err
	}
	for _, e := range list {
		if e.Name != "LOCK" && path.Join(cfg.Data, e.Name) != path.Clean(cfg.Bucket.Path) {
			return m, fmt.Errorf("%s is not empty: it has %s", cfg.Data, e.Name)
		}
	}
	b, err := openPlain(ctx, cfg)
	if err != nil {
		return m, err
	}
	if name == "" {
		names, err := backup.List(ctx, b)
		if err != nil {
			return m, err
		}
		if len(names) == 0 {
			return m, &fabric.Error{Op: "find a backup in the bucket", Code: fabric.NotExist}
		}
		name = names[len(names)-1]
	}
	if m, err = backup.Read(ctx, b, name); err != nil {
		return m, err
	}
	if err := backup.Restore(ctx, b, m, dir); err != nil {
		return m, err
	}
	if err := restart(dir); err != nil {
		return m, err
	}
	// Last: without it a hub that starts here has no right to the bucket.
	return m, writeFile(dir, "cluster", []byte(m.Cluster))
}

// restart begins a new history of each restored namespace, and forgets the lost hub's nodes.
func restart(dir disk.Dir) error {
	all, err := dir.Dir("namespaces")
	if err != nil {
		return err
	}
	list, err := all.List()
	if err != nil {
		return err
	}
	for _, e := range list {
		var history [8]byte
		rand.Read(history[:])
		c := namespace.Command{Wall: wall(), Ops: []namespace.Op{&namespace.Reborn{History: binary.BigEndian.Uint64(history[:]) | 1}}}
		err := renew(all, e.Name, state.Config{Apply: applyNamespace}, func(m *state.Machine) error {
			p := m.Apply([]uint64{m.Applied() + 1}, [][]byte{namespace.AppendCommand(nil, &c)})[0]
			res, err := namespace.DecodeResult(p)
			if err == nil && (len(res.Ops) != 1 || res.Ops[0].Code != fabric.OK) {
				err = fabric.Internal
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("namespace %s: %w", e.Name, err)
		}
	}
	return renew(dir, "system", state.Config{Apply: system.Apply}, func(m *state.Machine) error {
		p := m.Apply([]uint64{m.Applied() + 1}, [][]byte{system.Command{Wall: wall(), Reborn: true}.Encode()})[0]
		r, err := system.DecodeResult(p)
		return errors.Join(err, r.Err("restore"))
	})
}

func renew(dir disk.Dir, name string, cfg state.Config, change func(m *state.Machine) error) error {
	at, err := subfolder(dir, path.Join(name, "state"))
	if err != nil {
		return err
	}
	m, err := state.Open(cfg, at)
	if err != nil {
		return err
	}
	return errors.Join(change(m), m.Close())
}

// Backup implements admin.Node.
func (p *Process) Backup(ctx context.Context) (string, error) {
	if err := p.onlyHub("backup"); err != nil {
		return "", err
	}
	return p.saver.save(ctx)
}

// Confirm implements admin.Node.
func (p *Process) Confirm(ctx context.Context) error {
	if err := p.onlyHub("confirm"); err != nil {
		return err
	}
	for _, s := range p.hub.allServed() {
		if err := s.group.sync(ctx); err != nil {
			return err
		}
		if err := s.garbage.Confirm(ctx, consensus.Anywhere{Log: s.group.log}); err != nil {
			return named(s.info.Name, err)
		}
	}
	return nil
}
