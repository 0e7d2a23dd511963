package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
)

// hubsTime is how long a starting node waits for further hubs.
const hubsTime = 10 * time.Second

// openFurtherHubs connects to the hubs that are attached.
func (p *Process) openFurtherHubs(ctx context.Context) error {
	p.startup.enter("connecting to the attached hubs")
	if err := p.spoke.OpenHubs(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, hubsTime)
	defer cancel()
	if err := p.spoke.AwaitHubs(ctx); err != nil {
		p.log.Warn("starting without an attached hub; will retry", "err", err)
	}
	return nil
}

// AttachHub implements ops.Node.
func (p *Process) AttachHub(ctx context.Context, r admin.Attach) (admin.AttachedHub, error) {
	return p.spoke.AttachHub(ctx, r)
}

// DetachHub implements ops.Node.
func (p *Process) DetachHub(ctx context.Context, r admin.Detach) error {
	for _, e := range p.frontEnds.list() {
		if portal, ok := strings.CutPrefix(e.Note, "portal "); ok && strings.HasPrefix(p.spoke.NamespaceOf(portal), r.Name+".") {
			return &fabric.Error{
				Op: "detach", Code: fabric.Precondition, Err: fmt.Errorf("%s is mounted at %q; unmount it first", portal, e.Address),
			}
		}
	}
	return p.spoke.DetachHub(ctx, r)
}

// Drain implements ops.Node.
func (p *Process) Drain(ctx context.Context) (admin.Drained, error) {
	if p.remote == nil {
		return admin.Drained{}, &fabric.Error{Op: "drain", Code: fabric.Unsupported,
			Err: errors.New("this is a hub node; name a spoke node with --node")}
	}
	all, err := p.remote.Drain(ctx)
	for _, hub := range p.spoke.FurtherHubs() {
		d, hubErr := hub.Drain(ctx)
		all.Bytes, all.Files, err = all.Bytes+d.Bytes, all.Files+d.Files, errors.Join(err, hubErr)
	}
	if err == nil {
		p.nfs.drained.Store(true)
	}
	return all, err
}
