package spoke

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
	"github.com/spokefs/spokefs/fabric/spoke/internal/snapshot"
)

// resolver answers one request's questions about names and attributes.
type resolver struct {
	remote.Resolver // for the whole namespace
	// snapshot, if not nil, is the only tree that the request may see.
	snapshot *snapshot.Tree
}

// resolver returns the resolver for a call that changes nothing, which may get stale answers if the portal allows that.
func (p *portal) resolver() resolver {
	r := resolver{p.s.parts.Hub.Resolver(), p.snapshot}
	r.StaleOK = p
	return r
}

func (v *view) resolver() resolver { return v.p.resolver() }

// resolverAt returns the resolver for work on an inode that comes without a portal, such as prefetching.
func (s *Spoke) resolverAt(ctx context.Context, ino fabric.Ino) resolver {
	return resolver{s.parts.Hub.Resolver(), s.snapshots.Containing(ctx, ino)}
}

func (r resolver) Stat(ctx context.Context, ino fabric.Ino) (fabric.Attr, error) {
	return r.Attr(ctx, ino, true)
}

func (r resolver) Attr(ctx context.Context, ino fabric.Ino, exact bool) (fabric.Attr, error) {
	if r.snapshot != nil {
		return r.snapshot.Stat(ctx, r.Resolver, ino)
	}
	return r.Resolver.Attr(ctx, ino, exact)
}

func (r resolver) LoadInode(ctx context.Context, ino fabric.Ino, wait bool) (namespace.Inode, error) {
	if r.snapshot != nil {
		return r.snapshot.LoadInode(ctx, r.Resolver, ino)
	}
	return r.Resolver.LoadInode(ctx, ino, wait)
}

func (r resolver) Lookup(ctx context.Context, dir fabric.Ino, name string, want int) (fabric.Attr, error) {
	if r.snapshot != nil {
		return r.snapshot.Lookup(ctx, r.Resolver, dir, name, want)
	}
	return r.Resolver.Lookup(ctx, dir, name, want)
}

func (r resolver) EachEntry(ctx context.Context, dir fabric.Ino, from fabric.Pos, yield func(*fabric.Entry) bool) error {
	if r.snapshot != nil {
		return r.snapshot.EachEntry(ctx, r.Resolver, dir, from, yield)
	}
	return r.Resolver.EachEntry(ctx, dir, from, yield)
}
