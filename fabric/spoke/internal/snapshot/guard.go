package snapshot

import (
	"context"
	"slices"
	"sync"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/recent"
)

// rememberedAnswers is about how many of the hub's answers a Guard keeps.
const rememberedAnswers = 64 << 10

// Guard decides who may use what a SnapshotDir leads to. A caller needs the right to an inode and to the directories above it
// twice: as they were in the snapshot, and as they are now or were last. The present comes from the live inodes, under their
// rights. It is safe for concurrent use.
type Guard struct {
	Deps

	mu      sync.Mutex // guards answers
	answers recent.Map[fabric.Ino, answer]
}

// answer is what the hub has said of an inode that is removed, or that had the version iver here.
type answer struct {
	namespace.Access
	iver, history uint64
}

// NewGuard returns a guard that knows nothing yet.
func NewGuard(deps Deps) *Guard {
	return &Guard{Deps: deps, answers: recent.Map[fabric.Ino, answer]{Limit: rememberedAnswers}}
}

// Guarded reports whether an inode is one that a SnapshotDir leads to.
func Guarded(ino fabric.Ino) bool {
	return ino.Snapshot() != 0 && ino.Snapshot() != fabric.SnapshotNames
}

// Check is one caller's question to a Guard.
type Check struct {
	*Guard
	Live Live
	Root fabric.Ino // of the caller's portal
	Who  *fabric.Cred
}

// May returns the part of want that the caller has on a snapshot's inode, whose own mode is checked elsewhere.
func (c Check) May(ctx context.Context, then *fabric.Attr, want fabric.Perm) (fabric.Perm, error) {
	now, err := c.present(ctx, then)
	if err != nil {
		return 0, err
	}
	want = c.may(now.Reading(then.Type), want)
	if successor, ok, err := c.successor(ctx, then); err != nil {
		return 0, err
	} else if ok && !c.Who.Owns(then) { // the next file of that name may be somebody else's
		want = c.may(successor.Reading(then.Type), want)
	}
	dir := c.dirOf(then)
	open, err := c.wasReachable(ctx, then.Ino, dir)
	if open && then.Ino.Live() != c.Root {
		open, err = c.isReachable(ctx, then.Ino.Snapshot(), whereNow(then, &now, dir))
	}
	if !open {
		return 0, err
	}
	return want, nil
}

func (c Check) may(p fabric.Permissions, want fabric.Perm) fabric.Perm {
	return c.Who.May(&fabric.Attr{Type: fabric.TypeDir, UID: p.UID, GID: p.GID, Mode: p.Mode}, want)
}

// dirOf returns the directory that an inode was in. For a file that is known only after a lookup. Otherwise it is 0, and as in
// the live tree, a handle then stands for the right to the path.
func (c Check) dirOf(then *fabric.Attr) fabric.Ino {
	if then.Type == fabric.TypeDir {
		return then.Parent
	}
	if dir := c.Meta.Hint(then.Ino).Dir; then.Nlink == 1 && dir.Snapshot() == then.Ino.Snapshot() {
		return dir
	}
	return 0
}

// whereNow returns the live number of the directory that an inode is in, given the one that it was in.
func whereNow(then *fabric.Attr, now *namespace.Access, was fabric.Ino) fabric.Ino {
	if now.Dir != 0 && (then.Type == fabric.TypeDir || now.Moved > then.Iver) {
		return now.Dir
	}
	return was.Live()
}

// wasReachable reports whether the caller could get from the portal's root to ino, which was in dir, at the time of the snapshot.
// The portal lets its clients past the directories that are above its root, but not past those that only were.
func (c Check) wasReachable(ctx context.Context, ino, dir fabric.Ino) (bool, error) {
	if dir == 0 {
		return true, nil
	}
	inside := ino.Live() == c.Root
	for range fabric.MaxDepth {
		if ino.Live() == fabric.RootIno {
			return inside, nil
		}
		a, err := c.Live.Stat(ctx, dir)
		if err != nil {
			return false, err
		}
		if c.Who.May(&a, fabric.PermExec) == 0 {
			if !inside {
				return false, nil
			}
			if above, err := ancestors(ctx, c.Live, c.Root); !slices.Contains(above, dir.Live()) {
				return false, err
			}
		}
		inside = inside || dir.Live() == c.Root
		ino, dir = dir, a.Parent
	}
	return false, nil
}

// ancestors returns the live numbers of the directories above dir, which may be a snapshot's.
func ancestors(ctx context.Context, r Live, dir fabric.Ino) (above []fabric.Ino, _ error) {
	for dir.Live() != fabric.RootIno && len(above) < fabric.MaxDepth {
		a, err := r.Stat(ctx, dir)
		if err != nil {
			return nil, err
		}
		dir = a.Parent
		above = append(above, dir.Live())
	}
	return above, nil
}

// isReachable reports whether the caller can get from the portal's root into a live directory, or could before its removal.
func (c Check) isReachable(ctx context.Context, snapshot uint16, dir fabric.Ino) (bool, error) {
	if dir == 0 {
		return true, nil
	}
	for range fabric.MaxDepth {
		now, err := c.presentDir(ctx, snapshot, dir)
		if err != nil || c.may(now.Permissions, fabric.PermExec) == 0 {
			return false, err
		}
		if dir == c.Root || dir == fabric.RootIno {
			return dir == c.Root, nil
		}
		dir = now.Dir
	}
	return false, nil
}

// presentDir is present for a directory that need not be in the snapshot. If nothing is known of it, it is closed.
func (c Check) presentDir(ctx context.Context, snapshot uint16, dir fabric.Ino) (namespace.Access, error) {
	now, err := c.latest(ctx, dir, 0)
	if err != nil || now.Iver != 0 {
		return now, err
	}
	then, err := c.Live.Stat(ctx, dir.In(snapshot))
	if fabric.CodeOf(err) == fabric.Stale {
		return now, nil
	}
	return unchanged(&then), err
}

// present returns the latest access to a snapshot's inode.
func (c Check) present(ctx context.Context, then *fabric.Attr) (namespace.Access, error) {
	now, err := c.latest(ctx, then.Ino.Live(), then.Iver)
	if err == nil && now.Iver == 0 {
		return unchanged(then), nil
	}
	return now, err
}

func unchanged(a *fabric.Attr) namespace.Access {
	return namespace.Access{Ino: a.Ino.Live(), Permissions: a.Permissions(), Iver: a.Iver, Dir: a.Parent.Live()}
}

// latest returns the access to a live inode, or what the hub has kept of a removed one. A file that still has the version
// since has not been moved, so the hub need not be asked where it is.
func (c Check) latest(ctx context.Context, ino fabric.Ino, since uint64) (namespace.Access, error) {
	known := c.answer(ino)
	if known.Removed {
		return known.Access, nil
	}
	a, err := c.Live.Stat(ctx, ino)
	exists := err == nil
	switch code := fabric.CodeOf(err); {
	case exists && (a.Type == fabric.TypeDir || a.Iver == since):
		return unchanged(&a), nil
	case !exists && code != fabric.Stale && code != fabric.Held:
		return namespace.Access{}, err
	case !exists || known.iver != a.Iver:
		all, err := c.ask(ctx, []fabric.Ino{ino}, a.Iver)
		if err != nil {
			return namespace.Access{}, err
		}
		known = all[0]
	}
	if exists { // the hub may lack the node's latest changes, and release 0.6.0 says nothing
		known.Permissions, known.Iver = a.Permissions(), a.Iver
	}
	return known.Access, nil
}

func (g *Guard) answer(ino fabric.Ino) answer {
	g.mu.Lock()
	defer g.mu.Unlock()
	if a := g.answers.Use(ino); a.history == g.History.Load() {
		return a
	}
	return answer{}
}

// ask gets and remembers the hub's answers. iver is the version that the node has seen of the inodes, or 0.
func (g *Guard) ask(ctx context.Context, inos []fabric.Ino, iver uint64) ([]answer, error) {
	all := slices.Repeat([]answer{{iver: iver, history: g.History.Load()}}, len(inos))
	page, err := g.Access(ctx, namespace.AccessQuery{Inos: inos})
	switch {
	case fabric.CodeOf(err) == fabric.Unsupported:
	case err != nil:
		return nil, err
	case len(page.Records) != len(inos):
		return nil, fabric.Internal
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for i, a := range page.Records {
		if a.Removed { // its owner can no longer change its mode
			a.Mode |= 0o500
		}
		all[i].Access = a
	}
	for i, a := range all {
		if a.Removed || iver != 0 {
			g.answers.Put(inos[i], a)
		}
	}
	return all, nil
}

// Expect finds out in the background which of these live inodes have been removed, so that copying a removed directory back
// does not wait for the hub once more for each file.
func (g *Guard) Expect(inos []fabric.Ino) {
	if inos = slices.DeleteFunc(inos, func(ino fabric.Ino) bool { return g.answer(ino).Removed }); len(inos) > 1 {
		g.Go(func() { _, _ = g.ask(g.Ctx, inos, 0) }) // each check asks again
	}
}

// Withdrawn implements fabric.WithdrawalReader. The owner keeps its own bits, or a copy could be of no use to anybody. If a new
// owner or group has taken access away, the copy has those.
func (c Check) Withdrawn(ctx context.Context, then *fabric.Attr) (fabric.Permissions, error) {
	p := then.Permissions()
	if then.Type != fabric.TypeFile && then.Type != fabric.TypeDir {
		return p, nil
	}
	now, err := c.present(ctx, then)
	if err != nil {
		return p, err
	}
	if p.Withdraws(then.Type, now.Permissions) {
		p = p.Following(then.Type, now.Permissions)
	}
	if successor, ok, err := c.successor(ctx, then); err != nil {
		return p, err
	} else if ok {
		p = p.NarrowedTo(then.Type, successor)
	}
	was := c.dirOf(then)
	if dir := whereNow(then, &now, was); dir != was.Live() {
		if p, err = c.behind(ctx, p, then.Ino.Snapshot(), dir, was); err != nil {
			return p, err
		}
	}
	if p.UID != then.UID || p.GID != then.GID {
		p.Mode &^= fabric.ModeSetuid | fabric.ModeSetgid
	}
	return p, nil
}

// behind limits p by the directories that an inode has been moved below, from the snapshot's directory was, if that is known.
func (c Check) behind(ctx context.Context, p fabric.Permissions, snapshot uint16, dir, was fabric.Ino) (fabric.Permissions, error) {
	if was == 0 {
		was = c.Root
	}
	shared, err := ancestors(ctx, c.Live, was)
	shared = append(shared, was.Live(), fabric.RootIno, 0)
	for depth := 0; err == nil && !slices.Contains(shared, dir) && depth < fabric.MaxDepth; depth++ {
		var now namespace.Access
		now, err = c.presentDir(ctx, snapshot, dir)
		p, dir = p.NarrowedTo(fabric.TypeDir, now.Entering()), now.Dir
	}
	return p, err
}
