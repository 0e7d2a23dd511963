package fsck

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/maintenance"
	"github.com/spokefs/spokefs/fabric/hub/state"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/pack"
)

// Stopped checks the data directory of a node that is not running: one namespace, or all if only is "". It sees the state
// as it was last flushed.
func Stopped(ctx context.Context, cfg config.Hub, only string, on host.Host) (out []admin.Problem, err error) {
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
		out = append(out, Collect(nameOfDir(e.Name), func(note Note) error {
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
	ctx context.Context, all disk.Dir, name string, bucket storage.Bucket, on host.Host, note Note,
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
	return examine(ctx, maintenance.New(maintenance.Config{}, deps), note)
}
