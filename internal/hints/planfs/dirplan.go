package planfs

import (
	"context"
	"crypto/rand"

	"github.com/spokefs/spokefs/fabric"
)

// dirPlan is a plan file for a client that cannot write into the virtual directory. It lasts until it is closed.
type dirPlan struct {
	file
	draft *draft
}

// OpenPlan returns an empty plan whose root is relative to dir. FUSE offers it through ioctls on that directory.
func (v *view) OpenPlan(dir fabric.Ino) (fabric.File, error) {
	if isVirtual(dir) {
		return nil, fabric.Invalid
	}
	v.set.mu.Lock()
	defer v.set.mu.Unlock()
	d, err := v.set.createLocked(draftKey{v.portal, rand.Text()}, v.who, 0)
	if err != nil {
		return nil, err
	}
	d.base = dir
	return &dirPlan{file{view: v, ino: d.ino, mode: fabric.OpenWrite}, d}, nil
}

// ReadAt submits the plan unless that has been done, and reads its result. A refusal is a result, and not an error.
func (p *dirPlan) ReadAt(ctx context.Context, buf []byte, off int64) (int, error) {
	if err := p.Sync(ctx); err != nil && ctx.Err() != nil {
		return 0, ctx.Err()
	}
	result := file{view: p.view, ino: p.ino + 1, mode: fabric.OpenRead}
	return result.ReadAt(ctx, buf, off)
}

// Close frees the text and the result. A plan that was submitted stays in effect.
func (p *dirPlan) Close(context.Context) error {
	p.view.set.mu.Lock()
	defer p.view.set.mu.Unlock()
	p.view.set.removeLocked(p.draft)
	return nil
}
