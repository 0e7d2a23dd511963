package dirtotals

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"github.com/spokefs/spokefs/fabric"
)

const (
	maxShares = 1000    // in each list of a Division
	maxOwners = 1 << 20 // that a walk tells apart
)

// Share is the files of a subdirectory or of an owner.
type Share struct {
	Name         string
	Bytes, Files int64
}

// Division has the largest shares of a tree, largest first.
type Division struct {
	Total               Share
	Directories, Owners []Share
	Truncated           bool
}

type divider struct {
	Division
	replica Replica
	owners  map[uint32]Share
}

// Divide walks a tree. A Count cannot answer for it, since totals by owner for every directory would take too much memory.
func Divide(ctx context.Context, r Replica, dir fabric.Ino) (Division, error) {
	d := divider{replica: r, owners: map[uint32]Share{}}
	d.Total = d.walk(ctx, dir, 0)
	for uid, s := range d.owners {
		d.Owners = append(d.Owners, Share{strconv.FormatUint(uint64(uid), 10), s.Bytes, s.Files})
	}
	d.Directories = d.largest(d.Directories)
	d.Owners = d.largest(d.Owners)
	return d.Division, ctx.Err()
}

func (d *divider) walk(ctx context.Context, dir fabric.Ino, depth int) (total Share) {
	for from := ""; ctx.Err() == nil && depth <= fabric.MaxDepth; {
		entries, next := readPage(d.replica, dir, from)
		for _, e := range entries {
			s := Share{Bytes: e.size, Files: 1}
			if e.kind != fabric.TypeDir {
				d.addToOwner(e)
			} else if s = d.walk(ctx, e.ino, depth+1); depth == 0 {
				d.Directories = append(d.Directories, Share{e.name, s.Bytes, s.Files})
			}
			total.Bytes += s.Bytes
			total.Files += s.Files
		}
		if len(d.Directories) > 2*maxShares {
			d.Directories = d.largest(d.Directories)
		}
		if from = next; next == "" {
			break
		}
	}
	return total
}

func (d *divider) addToOwner(e entry) {
	if s, known := d.owners[e.owner]; known || len(d.owners) < maxOwners {
		d.owners[e.owner] = Share{Bytes: s.Bytes + e.size, Files: s.Files + 1}
	}
}

func (d *divider) largest(all []Share) []Share {
	slices.SortFunc(all, func(a, b Share) int { return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Name, b.Name)) })
	d.Truncated = d.Truncated || len(all) > maxShares
	return all[:min(len(all), maxShares)]
}
