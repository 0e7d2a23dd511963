package nfs4

import (
	"context"
	"hash/fnv"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/nfs/internal/vfs"
)

// Version 4 has no MOUNT protocol. Clients walk to a portal from the server's root, a read-only directory in which each
// portal is a file system of its own.

// rootHandle is the handle of the server's root (docs/internals/formats/handle.md).
const rootHandle = "\x01root\x00\x00\x00"

// nameNumber derives a number from a name, alike at all nodes.
func nameNumber(name string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(name))
	return h.Sum64()
}

// visiblePortals returns the portals that admit the client, sorted by name.
func (c *compound) visiblePortals() (all []fabric.Portal) {
	for _, p := range c.s.exports.Exported() {
		if c.Admitted(new(p.Policy())) {
			all = append(all, p)
		}
	}
	return all
}

// rootAttr returns the attributes of the server's root. The nanoseconds of its ctime change with the set of portals.
// It asks no portal, so that one whose hub is away delays no mount of another.
func (c *compound) rootAttr() fabric.Attr {
	version := nameNumber(strings.Join(c.s.exports.Portals.Names(), "/")) % 1e9
	return fabric.Attr{Ino: fabric.RootIno, Type: fabric.TypeDir, Mode: 0o555, Nlink: 2, Ctime: fabric.Time(version)}
}

// enterPortal makes a portal's root the current handle.
func (c *compound) enterPortal(name string) error {
	p, err := c.s.exports.Portals.Portal(name)
	var o vfs.Object
	if err == nil {
		o, err = c.s.exports.Admit(c.Request, p, p.As(fabric.Root()).Root())
	}
	if err != nil {
		c.s.log.Info("nfs: mount refused", "client", c.From, "path", "/"+name, "error", err)
		return err
	}
	c.current = cursor{Object: o, handle: p.Handle(o.Ino)}
	return nil
}

// fillFromRoot is listing.fill for the server's root.
func (l *listing) fillFromRoot(ctx context.Context, after fabric.Cookie) (full bool, err error) {
	for i, p := range l.c.visiblePortals() {
		e := fabric.Entry{Name: p.Name(), Cookie: fabric.FirstCookie + fabric.Cookie(i)}
		if e.Cookie <= after {
			continue
		}
		o, err := l.c.s.exports.Admit(l.c.Request, p, p.As(fabric.Root()).Root())
		if err != nil {
			return false, err
		}
		e.Attr.Ino = o.Ino
		if a := o.Stat(ctx); a != nil {
			e.Attr = *a
		}
		if fits, err := l.add(ctx, &o, &e); !fits {
			return err == nil, err
		}
	}
	return false, nil
}
