package rest

import (
	"github.com/spokefs/spokefs/prefetch/internal/extent"
	"github.com/spokefs/spokefs/prefetch/internal/walk"
)

// survey adds up what the rest of a place costs. The listings count too, so the waits bound them as well.
type survey struct {
	cost         int64   // also of the files that earlier bets have had, so that the same waits never pay twice
	small, large []*file // up to extent.WholeFile, and above it
	unlisted     []*dir
}

// surveyOf goes through a place level by level, and stops once the cost is above limit. Of the private directories, it takes
// only those of some owners, since the readers are probably not allowed into the others.
func surveyOf(p *place, owners map[uint32]bool, limit int64) (s survey) {
	for queue := []*dir{p.dir}; len(queue) > 0 && s.cost <= limit; queue = queue[1:] {
		d := queue[0]
		if d.private && !owners[d.owner] {
			continue
		}
		if d.skipped {
			s.cost += walk.MaxEntries * fileCharge
		}
		s.cost += dirCharge + int64(len(d.files))*fileCharge
		if !d.listed {
			s.unlisted = append(s.unlisted, d)
		}
		s.addFiles(d, p)
		if p.tree {
			queue = append(queue, d.subdirs...)
		}
	}
	return s
}

func (s *survey) addFiles(d *dir, p *place) {
	for _, f := range d.files {
		isLarge := f.Size > extent.WholeFile
		largeData := isLarge && p.waits.data
		if f.Size == 0 || f.Kind != p.kind || largeData {
			continue
		}
		s.cost += f.Size
		if isLarge {
			s.large = append(s.large, f)
		} else {
			s.small = append(s.small, f)
		}
	}
}
