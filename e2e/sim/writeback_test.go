package sim

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// writeBack is what a seed lets spokes acknowledge before the hub has it. That always includes file data.
type writeBack uint8

const (
	dataOnly       writeBack = iota
	namesToo                 // deferred operations
	durableAtSpoke           // deferred operations and durable=spoke
	writeBacks
)

// commit is what the client's protocol promises.
func (c *client) commit() fabric.Commit {
	switch {
	case c.w.writeBack == dataOnly:
		return fabric.CommitHub
	case c.manner == likeFUSE:
		return fabric.CommitSync
	}
	return fabric.CommitReply
}

// burst does what makes a spoke take W on a directory: several things in a row.
func (c *client) burst(p *process, fs fabric.FS) {
	switch x := c.rng.IntN(4); x {
	case 0:
		c.unpack(p, fs)
	case 1:
		if trees := c.w.trees(); len(trees) > 0 {
			c.visit(p, fs, trees[max(0, len(trees)-1-c.rng.IntN(3))])
		}
	default:
		for range 3 + c.rng.IntN(10) {
			if pause(p.ctx, between(c.rng, time.Microsecond, time.Millisecond)) {
				c.names(p, fs, x-2)
			}
		}
		if start, l := time.Since(c.w.start), c.node.loss(); c.rng.IntN(2) == 0 && fs.Sync(p.ctx, c.w.dirs[x-2]) == nil {
			c.namesDurable(p, start, l)
		}
	}
}

// namesDurable notes that the node's changes of names that ended before a moment can be lost no more, unless it has
// lost something since l.
func (c *client) namesDurable(p *process, before time.Duration, l loss) {
	if c.node.loss() != l || p.ctx.Err() != nil {
		return
	}
	c.w.history.mu.Lock()
	defer c.w.history.mu.Unlock()
	for _, e := range c.w.events {
		if e.deferred && e.node == c.node.i && e.loss == l && e.end != 0 && e.end <= before {
			e.deferred = false
		}
	}
}

// unpack makes tree<v>/sub/file by way of another name, and mostly syncs it. The file is a register that is
// written once.
func (c *client) unpack(p *process, fs fabric.FS) {
	v := c.version()
	e := c.begin(fmt.Sprint("tree", v), input{verb: write, v: v})
	sync := c.rng.IntN(3) > 0
	err := func() (err error) {
		dir := fabric.Attr{Ino: fabric.RootIno}
		for _, name := range []string{e.key, "sub"} {
			if dir, _, err = fs.Make(p.ctx, dir.Ino, name, fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o777}); err != nil {
				return err
			}
		}
		a, _, err := fs.Make(p.ctx, dir.Ino, "tmp", fabric.NodeSpec{Type: fabric.TypeFile})
		if err != nil {
			return err
		}
		h, err := fs.Open(p.ctx, a.Ino, fabric.OpenWrite)
		if err != nil {
			return err
		}
		defer h.Close(p.ctx)
		if _, _, err := h.WriteAt(p.ctx, fill(a.Ino, v, sizes[c.rng.IntN(2)]), 0); err != nil {
			return err
		}
		if c.rng.IntN(2) == 0 { // so that the rest meets the publish
			pause(p.ctx, between(c.rng, time.Second, 1500*time.Millisecond))
		}
		_, chmod := fs.SetAttr(p.ctx, a.Ino, fabric.SetAttr{Set: fabric.SetMode, Mode: 0o666})
		if _, _, err = fs.Rename(p.ctx, dir.Ino, "tmp", dir.Ino, "file", fabric.RenameReplace); err == nil && sync {
			err = h.Sync(p.ctx)
		}
		return errors.Join(chmod, err)
	}()
	c.done(p, e, output{}, err)
	e.synced = sync && !e.open
}

// trees lists those that were begun, in order.
func (w *world) trees() (names []string) {
	w.history.mu.Lock()
	defer w.history.mu.Unlock()
	for _, e := range w.events {
		if e.in.verb == write && e.key == fmt.Sprint("tree", e.in.v) {
			names = append(names, e.key)
		}
	}
	return names
}

// visit reads the file of a tree; one that is not there has version 0.
func (c *client) visit(p *process, fs fabric.FS, tree string) error {
	e := c.begin(tree, input{verb: read})
	var v uint32
	path, err := fs.Walk(p.ctx, fabric.RootIno, []string{tree, "sub", "file"})
	if err == nil {
		v, err = c.content(p, fs, path[2].Ino, fabric.OpenRead)
	} else if fabric.CodeOf(err) == fabric.NotExist {
		err = nil
	}
	if c.done(p, e, output{v: v}, err); e.open {
		c.forget(e)
	}
	return err
}

// after says whether a node had lost something more at l than at m.
func (l loss) after(m loss) bool {
	return l.crashes > m.crashes || l.crashes == m.crashes && l.verifier > m.verifier
}

// doubted takes out of a directory's history what rests on changes that nobody synced, at a node that has lost
// something since. Such a change may come late, never, or be parked. Until that loss the node's clients were told
// no lie, and say nothing about others: their changes are open too, and what they read is left out.
func doubted(events []*event, now map[int]loss) []*event {
	var doubts []*event
	for _, e := range events {
		if e.deferred && e.loss != now[e.node] && (e.open || e.out.code == fabric.OK) {
			doubts = append(doubts, e)
		}
	}
	return slices.DeleteFunc(events, func(e *event) bool {
		rests := false
		for _, d := range doubts {
			rests = rests || d.node == e.node && e.end >= d.start && !e.loss.after(d.lossAtEnd)
			if d.in.v != 0 && (d.in.v == e.out.v || d.in.v == e.in.v) {
				e.in.parked = true
			}
		}
		changes := e.in.verb.changesNames() && (e.open || e.out.code == fabric.OK)
		e.open = e.open || rests
		return rests && !changes
	})
}

func (v verb) changesNames() bool { return v == create || v == unlink || v == rename || v == link }
