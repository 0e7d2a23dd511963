package s3

import (
	"context"
	"errors"

	"github.com/spokefs/spokefs/fabric"
)

// A copy can be read by nobody who could not read its source.

// sourceXattr holds the sourceLimit of a part that was copied from a file that not everybody can read.
const sourceXattr = "user.spokefs.s3.source"

// sourceLimit is the permissions of a copy's source.
type sourceLimit struct {
	UID  uint32 `json:"uid"`
	GID  uint32 `json:"gid"`
	Mode uint16 `json:"mode"`
}

// limits returns the source's permissions, or nothing if everybody can read it.
func (from *source) limits(ctx context.Context) ([]sourceLimit, error) {
	p, err := fabric.PermissionsOfCopy(ctx, from.view.FS, from.attr)
	if err != nil || p.Mode&0o444 == 0o444 {
		return nil, failed(ctx, err)
	}
	return []sourceLimit{sourceLimit(p)}, nil
}

// limitsOf returns the limits of those parts that were copied.
func (v *view) limitsOf(ctx context.Context, parts []part) (all []sourceLimit, _ error) {
	for _, p := range parts {
		var limit sourceLimit
		ok, err := v.load(ctx, p.attr.Ino, sourceXattr, &limit)
		if err != nil {
			return nil, err
		}
		if ok {
			all = append(all, limit)
		}
	}
	return all, nil
}

// narrow limits the permissions of a file without a name. A new one gets its source's group if the caller is in it, so that a
// moved object stays readable for that group.
func (v *view) narrow(ctx context.Context, file *fabric.Attr, limits []sourceLimit, isNew bool) error {
	if len(limits) == 0 {
		return nil
	}
	if gid := limits[0].GID; isNew && gid != file.GID && (v.who.UID == 0 || v.who.In(gid)) {
		c, err := v.SetAttr(ctx, file.Ino, fabric.SetAttr{Set: fabric.SetGID, GID: gid})
		if err == nil {
			*file = c.After
		} else if !errors.Is(err, fabric.Denied) && !errors.Is(err, fabric.NotOwner) { // the spoke's grant may forbid it
			return failed(ctx, err)
		}
	}
	p := file.Permissions()
	for _, limit := range limits {
		p = p.NarrowedTo(fabric.TypeFile, fabric.Permissions(limit))
	}
	if p.Mode == file.Mode {
		return nil
	}
	c, err := v.SetAttr(ctx, file.Ino, fabric.SetAttr{Set: fabric.SetMode, Mode: p.Mode})
	if err == nil {
		*file = c.After
	}
	return failed(ctx, err)
}
