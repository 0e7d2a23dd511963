package trees

import (
	"context"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/adminop"
	"github.com/spokefs/spokefs/fabric/internal/parkname"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// maxParkedListed bounds one answer. The operator sees the rest after moving or removing these.
const maxParkedListed = 10_000

// ParkedFiles implements ops.Node.
func (a Admin) ParkedFiles(ctx context.Context, name string) ([]admin.ParkedFile, error) {
	return a.OldestParked(ctx, name, maxParkedListed)
}

// OldestParked is ParkedFiles with another limit.
func (a Admin) OldestParked(ctx context.Context, name string, limit int) ([]admin.ParkedFile, error) {
	s, release, err := a.hub.Leading(ctx, "list parked files", name)
	if err != nil {
		return nil, err
	}
	defer release()
	v, done := s.State.View()
	defer done()
	all := []admin.ParkedFile{}
	for _, p := range namespace.ListParked(v, limit) {
		file := admin.ParkedFile{Path: p.Path, OriginalPath: p.Original, Size: p.Size, Parked: adminop.TimeOf(p.Ctime)}
		for _, x := range p.Xattrs {
			switch x.Name {
			case parkname.SkippedXattr:
				file.Skipped = string(x.Value)
				file.Incomplete = true
			case parkname.IncompleteXattr:
				file.Incomplete = true
				file.ValidRanges = string(x.Value)
			}
		}
		all = append(all, file)
	}
	return all, nil
}
