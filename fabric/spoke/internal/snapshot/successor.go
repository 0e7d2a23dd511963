package snapshot

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
)

// Many programs save a file by replacing it. To its user it is still the same file, so a later chmod must reach the removed one too.

// successor returns the permissions of the live inode that has taken a removed one's path. It follows a call of present.
func (c Check) successor(ctx context.Context, then *fabric.Attr) (_ fabric.Permissions, ok bool, _ error) {
	if !c.answer(then.Ino.Live()).Removed {
		if own, err := c.Live.Stat(ctx, then.Ino.Live()); err != nil || own.Nlink > 0 { // an open file outlasts its name
			return fabric.Permissions{}, false, nil
		}
	}
	now, err := c.atPathOf(ctx, then.Ino, fabric.MaxDepth)
	if code := fabric.CodeOf(err); code == fabric.NotExist || code == fabric.Stale || code == fabric.NotDir || code == fabric.Held {
		return fabric.Permissions{}, false, nil
	}
	return now.Permissions(), err == nil && now.Type == then.Type, err
}

// atPathOf returns the live inode with the name under which the node has found a snapshot's. depth bounds the removed directories.
func (c Check) atPathOf(ctx context.Context, ino fabric.Ino, depth int) (fabric.Attr, error) {
	at := c.Meta.Hint(ino)
	if at.Dir.Snapshot() != ino.Snapshot() || at.Name == "" || depth == 0 {
		return fabric.Attr{}, fabric.NotExist
	}
	dir := at.Dir.Live()
	if now, err := c.latest(ctx, dir, 0); err != nil {
		return fabric.Attr{}, err
	} else if now.Removed {
		again, err := c.atPathOf(ctx, at.Dir, depth-1)
		if err != nil {
			return fabric.Attr{}, err
		}
		dir = again.Ino
	}
	return c.Live.Lookup(ctx, dir, at.Name, 0)
}
