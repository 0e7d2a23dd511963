package hub

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// A node that removes many files asks for W on those that no other node uses. It marks such wants with the flag rights.Sole.

// upgradeUnshared turns each flagged want into one of W if no other node is writing the inode, and otherwise into one of R.
// upgraded has the indexes of the former.
//
// No W is logged, and so none can be recalled, until all wants are answered. They must therefore not wait for a change,
// which may need one of the other inodes.
func (s *Session) upgradeUnshared(wants []rights.Want) (resolved []rights.Want, upgraded []int) {
	if !slices.ContainsFunc(wants, func(w rights.Want) bool { return w.Right&rights.Sole != 0 }) {
		return wants, nil
	}
	resolved = slices.Clone(wants)
	s.n.view(func(v kv.View) {
		for i, w := range wants {
			if w.Right&rights.Sole == 0 {
				continue
			}
			resolved[i] = rights.Want{Ino: w.Ino, Right: rights.R}
			a, ok := namespace.GetAttr(v, w.Ino)
			isWritable := ok && !s.readOnly && w.Ino.Snapshot() == 0
			if !isWritable {
				continue
			}
			othersNeedIt := s.lag(v, w.Ino) != fabric.OK || s.n.replacements.hasReaders(w.Ino)
			if othersNeedIt {
				continue
			}
			resolved[i] = rights.Want{Ino: w.Ino, Right: rights.R | rights.W, UID: w.UID}
			if a.Type == fabric.TypeDir {
				resolved[i].Right |= rights.D
			}
			upgraded = append(upgraded, i)
		}
	})
	return resolved, upgraded
}

// acquireBriefly is acquireRights for W on several inodes. It gives up after Config.ListWait, so that one silent holder
// does not keep other nodes from all of them.
func (s *Session) acquireBriefly(ctx context.Context, wants []rights.Want) ([]rights.Grant, fabric.Ino, error) {
	patience, stop := context.WithTimeout(ctx, s.n.cfg.ListWait)
	defer stop()
	grants, settled, err := s.acquireRights(patience, wants)
	timedOut := err != nil && patience.Err() != nil && ctx.Err() == nil
	if timedOut {
		err = &fabric.Error{Op: "acquire", Code: fabric.Precondition}
	}
	return grants, settled, err
}

// confirmUnshared adds rights.Sole to those of the indexed grants whose inodes no other node has open. Every other node has
// reported that when it gave way to W, and cannot open the inode again without a recall.
func (s *Session) confirmUnshared(grants []rights.Grant, upgraded []int) {
	if len(upgraded) == 0 {
		return
	}
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	if s.code != fabric.OK {
		return
	}
	for _, i := range upgraded {
		if g := &grants[i]; g.Right&rights.W != 0 && slices.Equal(s.n.table.Holders(g.Ino), []fabric.SessionID{s.id}) {
			g.Right |= rights.Sole
		}
	}
}
