package hubnode

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
)

// versionOf is the highest version of a session's node.
func versionOf(s *namespace.Session) uint32 { return max(s.Version, fabric.VersionBase) }

// level is the version that the hub works at, as this node knows it.
func (h *Hub) level() uint32 {
	v, done := h.system.state.View()
	defer done()
	return system.Level(v)
}

// fits says whether a node speaks the hub's level. Unsupported: it does not; Unavailable: this node cannot tell.
func (h *Hub) fits(ctx context.Context, node string, speaks fabric.Versions) error {
	if speaks.Min > h.level() && h.system.sync(ctx) != nil { // it may have been raised
		return fabric.Unavailable
	}
	v, done := h.system.state.View()
	defer done()
	return system.Fits(v, node, speaks).Err("version")
}

// raise makes the level at least to, if all nodes of the hub and all live sessions have announced it (A58).
// Unsupported names one that has not.
func (h *Hub) raise(ctx context.Context, to uint32) error {
	if to <= h.level() {
		return nil
	}
	op := fmt.Sprint("raise the level to ", to)
	behind := func(node string, most uint32) error {
		return &fabric.Error{Op: op, Code: fabric.Unsupported, Err: fmt.Errorf("%s speaks version %d at most: upgrade it", node, most)}
	}
	if most := h.cfg.Versions().Max; most < to { // a hub of one node has no members
		return behind(h.cfg.Name, most)
	}
	if err := cmp.Or(h.system.sync(ctx), h.serveAll(ctx)); err != nil {
		return err
	}
	h.mu.Lock()
	all := slices.Collect(maps.Values(h.served))
	h.mu.Unlock()
	for _, n := range all {
		if err := n.group.sync(ctx); err != nil {
			return err
		}
		for _, s := range h.guests(n) {
			if versionOf(&s) < to {
				return behind(s.Node, versionOf(&s))
			}
		}
	}
	_, err := h.change(ctx, op, system.Command{Raise: to})
	return err
}

// Raise implements admin.Node.
func (a Admin) Raise(ctx context.Context) error {
	if err := a.onlyHub("raise"); err != nil {
		return err
	}
	return a.hub.raise(ctx, a.hub.cfg.Versions().Max)
}
