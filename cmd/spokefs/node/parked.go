package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/fsutil"
)

// maxParked is how many entries the park directory may have for PutBack.
const maxParked = 1 << 20

// PutBack implements ops.Node. All or nothing goes back, or a checkpoint's marker could come to stand beside missing shards.
func (p *Process) PutBack(ctx context.Context, t admin.ParkedTree) ([]admin.ParkedFile, error) {
	all, err := p.OldestParked(ctx, t.Namespace, maxParked+1)
	if err != nil {
		return nil, err
	}
	chosen, err := chooseParked(all, path.Join("/", t.Path))
	if err != nil {
		return nil, err
	}
	fs, err := p.rootOfNamespace(ctx, t.Namespace)
	if err != nil {
		return nil, err
	}
	for _, f := range chosen {
		if err := fsutil.CheckUnpark(ctx, fs, f.Path, f.OriginalPath); err != nil {
			return nil, fmt.Errorf("%w; nothing was put back, so move that file away, or remove %s", err, f.Path)
		}
	}
	for _, f := range chosen {
		if err := fsutil.Unpark(ctx, fs, f.Path, f.OriginalPath); err != nil {
			return nil, fmt.Errorf("%w; the same command puts the rest back", err)
		}
	}
	return chosen, nil
}

// chooseParked returns the files that belong at or below a path, parents first, or why they cannot all go back.
func chooseParked(all []admin.ParkedFile, top string) (chosen []admin.ParkedFile, _ error) {
	refuse := func(code fabric.Code, format string, args ...any) error {
		return &fabric.Error{Op: "put back " + top, Code: code, Err: fmt.Errorf(format, args...)}
	}
	if len(all) > maxParked {
		return nil, refuse(fabric.TooBig, "more than %d files are parked", maxParked)
	}
	for _, f := range all {
		if notFound := strings.HasPrefix(f.OriginalPath, "#") && !strings.Contains(f.OriginalPath, "/"); notFound {
			return nil, refuse(fabric.Precondition, "the path of %s was not found, and may be in this tree; move or remove it", f.Path)
		}
		inside := strings.HasPrefix(f.OriginalPath+"/", strings.TrimSuffix(top, "/")+"/") && f.OriginalPath != ""
		if inside && f.Skipped == "" {
			chosen = append(chosen, f)
		}
	}
	if len(chosen) == 0 {
		return nil, refuse(fabric.NotExist, "no parked file belongs there")
	}
	// A new file's name and its writes can be parked apart. The empty file then goes first, and the other replaces it.
	slices.SortFunc(chosen, func(a, b admin.ParkedFile) int {
		return cmp.Or(cmp.Compare(a.OriginalPath, b.OriginalPath), cmp.Compare(a.Size, b.Size))
	})
	for i, f := range chosen {
		if f.Incomplete {
			return nil, refuse(fabric.Precondition, "%s is incomplete; to go on without it, remove %s", f.OriginalPath, f.Path)
		}
		isTwin := i > 0 && chosen[i-1].OriginalPath == f.OriginalPath
		if isTwin && (chosen[i-1].Size > 0 || f.Size == 0) {
			return nil, refuse(fabric.Precondition, "%s was parked twice; remove %s or %s", f.OriginalPath, chosen[i-1].Path, f.Path)
		}
	}
	return chosen, nil
}

// rootOfNamespace returns root's view of a whole namespace, through any of its portals that may be written.
func (p *Process) rootOfNamespace(ctx context.Context, namespace string) (fabric.FS, error) {
	for _, name := range p.spoke.Site.Names() {
		if p.spoke.Site.NamespaceOf(name) != namespace {
			continue
		}
		if whole, _, err := p.spoke.Site.Widened(name); err == nil && !whole.Policy().ReadOnly {
			return whole.As(fabric.Cred{Origin: gateway.Origin(ctx)}), nil
		}
	}
	why := errors.New("it needs a portal that is not read-only")
	return nil, &fabric.Error{Op: "namespace " + namespace, Code: fabric.Precondition, Err: why}
}
