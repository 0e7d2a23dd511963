package backups

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/spokefs/spokefs/fabric/hub/consensus"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/raftgroup"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/backup"
	"github.com/spokefs/spokefs/storage/disk"
)

// A backup has its logPositions in this directory and file. A later version gets another file.
const (
	positionsDir  = "positions"
	positionsFile = "v1"
)

// logPositions says how far the hub's logs had come when a backup was made (docs/internals/formats/backup.md).
type logPositions struct {
	Generation uint64                       `json:"generation"`
	Newest     map[string]consensus.EntryID `json:"newest"` // by the name of the group's stream
}

func positionsOf(generation uint64, groups []*raftgroup.Group) logPositions {
	p := logPositions{Generation: generation, Newest: map[string]consensus.EntryID{}}
	for _, g := range groups {
		if log, ok := g.Log.(raftgroup.LogReader); ok {
			if id, err := log.Newest(); err == nil { // a node that has just received a snapshot has no entry
				p.Newest[g.Stream] = id
			}
		}
	}
	return p
}

// source returns the positions as a part of a backup.
func (p logPositions) source() (backup.Source, error) {
	s := backup.Source{Path: positionsDir, Dir: disk.NewMem()}
	text, err := json.Marshal(p)
	if err != nil {
		return s, err
	}
	return s, disk.WriteFile(s.Dir, positionsFile, text)
}

// IsPositions reports whether a file of a backup is the positions of its logs, which a restore leaves out.
func IsPositions(f backup.File) bool { return f.Path == positionsDir+"/"+positionsFile }

// GenerationOf returns the generation of the hub that made a backup, or 0 if the backup does not say.
func GenerationOf(ctx context.Context, b storage.Bucket, m backup.Manifest) (uint64, error) {
	p, err := positionsIn(ctx, b, m)
	if replica.IsDamage(err) {
		return 0, nil
	}
	return p.Generation, err
}

// readPositions returns none for the backup of an earlier release.
func readPositions(ctx context.Context, b storage.Bucket, name string) (p logPositions, _ error) {
	m, err := backup.Read(ctx, b, name)
	if err != nil {
		return p, err
	}
	return positionsIn(ctx, b, m)
}

func positionsIn(ctx context.Context, b storage.Bucket, m backup.Manifest) (p logPositions, _ error) {
	i := slices.IndexFunc(m.Files, IsPositions)
	if i < 0 {
		return p, nil
	}
	m.Files = []backup.File{m.Files[i]}
	m.Files[0].Path = positionsFile
	dir := disk.NewMem()
	if err := backup.Restore(ctx, b, m, dir); err != nil {
		return p, err
	}
	text, err := disk.ReadFile(dir, positionsFile)
	if err == nil && json.Unmarshal(text, &p) != nil {
		err = fmt.Errorf("the log positions of the backup of %v: %w", m.Taken, storage.ErrCorrupt)
	}
	return p, err
}
