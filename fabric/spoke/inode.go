package spoke

import (
	"context"
	"sort"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/prefetch"
)

// inode is what is known of one inode. Spoke.mu guards it, but for file's inner state.
type inode struct {
	ino   fabric.Ino
	known bool            // state is what R or W protects
	state namespace.Inode // as the hub has it; Partial: content or xattrs are missing
	opens int             // open files here
	held  bool            // it has no name, and is held for this session (A30)
	fresh bool            // it was made without a name and waits for Replace
	kept  bool            // an open has succeeded since the last close
	told  bool            // an Ack said that it is open here
	parks uint64          // how often what was written here has been parked
	// leaving: R on it is being given back, and state was known until then: reads go by it until the Ack,
	// for a kernel lets the invalidation wait for them. reads counts those begun meanwhile.
	leaving bool
	reads   uint64
	used    uint64 // Spoke.clock at the last use
	file    *file  // once it was written here
	quantum quantum
	parent  fabric.Ino // where it was last found; see noteNameLocked
	kind    prefetch.Kind

	made     bool   // of a directory: this process made it, as a step or at the hub
	native   bool   // a step made it, and W has been here ever since
	conflict bool   // of a directory: a step in it may have been parked or left out, and no Sync has said so
	demand   demand // of a directory
}

// directory is what is known of one directory's entries under D. What was asked or sent while one
// record stood says nothing about the next, under the same grant either.
type directory struct {
	entries  map[string]entry
	complete bool   // what is not in entries is not there
	changes  uint64 // of our own
	changed  uint64 // Spoke.answers at the last of them
	used     uint64
	since    uint64        // nothing in it was learnt before this iver of the directory
	unused   int           // changes by others since the last use
	next     fabric.Cookie // of the next entry, if numbered
	numbered bool
	// private: it was as good as empty when steps began in it. Only such a directory gets a dirty mark, since
	// one that is held keeps other sites from all below it.
	private bool
	// order are the entries' names by cookie and by name, made when first wanted after a change.
	byCookie []listed
	byName   []listed
	partial  *partialListing // nil unless a listing from the start is in progress
}

// entry is a name, or the knowledge that there is none (ino 0). ver is the directory's iver that
// it was learnt at; 0 if from a listing.
type entry struct {
	ino    fabric.Ino
	cookie fabric.Cookie
	ver    uint64
}

type listed struct {
	name string
	entry
}

// alive says whether what is known of an inode may be told. Of one that has no name left, and is not
// kept here, the hub alone knows whether it is still there.
func (n *inode) alive() bool { return n.known && (n.state.Nlink > 0 || n.opens > 0 || n.held) }

// get gives the inode's record, made if there is none. mu is held.
func (s *Spoke) get(ino fabric.Ino) *inode {
	s.clock++
	n := s.inodes[ino]
	if n != nil {
		n.used = s.clock
		return n
	}
	n = &inode{ino: ino, used: s.clock}
	s.inodes[ino] = n
	if len(s.inodes) > s.cfg.Inodes {
		s.forgetSome() // but not n, which is the newest
	}
	return n
}

// forgetSome drops the least used quarter of the inodes that nothing depends on, and releases
// what was held on them. mu is held.
func (s *Spoke) forgetSome() {
	type use struct {
		ino  fabric.Ino
		used uint64
	}
	var idle []use
	for ino, n := range s.inodes {
		if n.opens == 0 && !n.held && (n.file == nil || n.file.idle()) && !s.owed(ino) {
			idle = append(idle, use{ino, n.used})
		}
	}
	sort.Slice(idle, func(i, j int) bool { return idle[i].used < idle[j].used })
	ss := s.sess
	var back []rights.Grant
	for _, u := range idle[:len(idle)/4] {
		right, seq := ss.held.Right(u.ino)
		delete(s.inodes, u.ino)
		delete(s.dirs, u.ino)
		if right != 0 {
			s.stepLocked(ss, rights.Given{Ino: u.ino})
			back = append(back, rights.Grant{Ino: u.ino, Right: right, Seq: seq, Epoch: ss.held.Epoch(), Term: ss.held.Term()})
		}
	}
	if len(back) > 0 {
		s.done.Go(func() { s.giveBack(ss, back) })
	}
}

// giveBack releases what is not used any more, once observers have dropped it.
func (s *Spoke) giveBack(ss *session, back []rights.Grant) {
	if len(s.others(0)) > 0 {
		keys := make([]fabric.Key, len(back))
		for i, g := range back {
			keys[i] = fabric.Key{Kind: fabric.KeyPages, Ino: g.Ino}
		}
		s.invalidate(ss.ctx, keys, 0)
	}
	s.mu.Lock()
	for _, g := range back {
		s.stepLocked(ss, rights.Answered{Ack: rights.Ack{Ino: g.Ino, Seq: g.Seq}})
	}
	s.mu.Unlock()
	ss.link.Hub.Release(ss.ctx, back) // a lost one is recalled some day
}

// valid says whether a right may be used now. mu is held.
func (s *Spoke) valid(ino fabric.Ino, r rights.Right) bool {
	return s.sess.held.Valid(s.deps.Boot(), ino, r)
}

// readable says whether a file's content may be read as it is known here. Nobody changes it before the Ack
// of a recall (A14). mu is held.
func (s *Spoke) readable(n *inode) bool {
	if n == nil || n.state.Partial {
		return false
	}
	return n.known && s.valid(n.ino, rights.R) || n.leaving && s.sess.held.State(s.deps.Boot()) != rights.Lapsed
}

// grant takes a grant and says whether what came with it may be kept. mu is held.
func (s *Spoke) grant(ss *session, g rights.Grant) bool {
	if g.Right == 0 || ss != s.sess {
		return false
	}
	for _, e := range s.stepLocked(ss, rights.Granted{Grant: g}) {
		if _, ok := e.(rights.Accepted); ok {
			s.beginQuantum(g)
			return true
		}
	}
	return false
}

// learn keeps the state of an inode if R or W is held on it and no newer one was seen, and gives its
// attributes as clients see them. mu is held.
func (s *Spoke) learn(ss *session, state *namespace.Inode) fabric.Attr {
	current := ss.ivers.current(&state.Attr)
	right, _ := ss.held.Right(state.Ino)
	if ss != s.sess || right&(rights.R|rights.W) == 0 {
		return state.Attr
	}
	n := s.get(state.Ino)
	switch {
	case n.known && (!current || n.state.Iver > state.Iver): // a change of our own was faster
	case n.known && n.state.Iver == state.Iver && state.Partial && !n.state.Partial:
	case !current, n.known && state.Partial && right&rights.W != 0: // under W a read must not need the hub (A14)
		a := state.Attr
		if n.file != nil {
			n.file.overlayAttr(&a)
		}
		return a
	default:
		n.known, n.leaving, n.state = true, false, *state
		if n.file != nil {
			n.file.rebase(&n.state)
		}
	}
	return s.attrOf(n)
}

// attrOf gives an inode's attributes as clients see them: with what is written here and not
// published, and how long they stay fresh. mu is held.
func (s *Spoke) attrOf(n *inode) fabric.Attr {
	a := n.state.Attr
	if n.file != nil {
		n.file.overlayAttr(&a)
	}
	if s.valid(n.ino, rights.R) {
		a.Fresh = s.sess.held.Until().Sub(s.deps.Boot())
	}
	return a
}

// stat gives an inode's attributes, from what is held or from the hub.
func (s *Spoke) stat(ctx context.Context, ino fabric.Ino) (fabric.Attr, error) {
	return s.attributes(ctx, ino, true)
}

// attributes is stat. If exact is false, the times, links and size of a directory may be those
// before a change of a name in it that is on its way.
func (s *Spoke) attributes(ctx context.Context, ino fabric.Ino, exact bool) (fabric.Attr, error) {
	s.mu.Lock()
	if n := s.inodes[ino]; n != nil && n.alive() && s.flights.attrs[ino] == 0 && s.searchable(ino) && s.clearing == 0 &&
		!(exact && (s.flights.dirs[ino] > 0 || s.sess.held.Suspended(ino))) {
		s.clock++
		n.used = s.clock
		a := s.attrOf(n)
		s.mu.Unlock()
		return a, nil
	}
	s.mu.Unlock()
	state, err := s.acquire(ctx, rights.Want{Ino: ino, Right: rights.R})
	return state.Attr, err
}

// full gives an inode with all it has: content root or inline bytes, and xattrs.
func (s *Spoke) full(ctx context.Context, ino fabric.Ino, wait bool) (namespace.Inode, error) {
	s.mu.Lock()
	if n := s.inodes[ino]; n != nil && n.alive() && !n.state.Partial && s.flights.attrs[ino] == 0 && s.valid(ino, rights.R) {
		s.clock++
		n.used = s.clock
		state := n.state
		state.Attr = s.attrOf(n)
		s.mu.Unlock()
		return state, nil
	}
	s.mu.Unlock()
	return s.acquireFull(ctx, rights.Want{Ino: ino, Right: rights.R, Wait: wait})
}

// acquireFull is acquire for who needs all of the inode.
func (s *Spoke) acquireFull(ctx context.Context, want rights.Want) (namespace.Inode, error) {
	state, err := s.acquire(ctx, want)
	if state.Partial { // only what is stale can be
		return s.acquire(strict(ctx), want)
	}
	return state, err
}

// acquire asks the hub for one right and gives the inode as clients see it. Stale if it is gone.
func (s *Spoke) acquire(ctx context.Context, w rights.Want) (namespace.Inode, error) {
	states, err := s.acquireAll(ctx, []rights.Want{w})
	if err != nil {
		return namespace.Inode{}, err
	}
	if states[0].Ino == 0 {
		return states[0], fabric.Stale
	}
	return states[0], nil
}

// acquireAll asks for several rights at once; the answer is in the order of wants, and Ino is 0 for
// what is gone. What was granted is learned, and so not lost, if a later call for the rest fails.
func (s *Spoke) acquireAll(ctx context.Context, wants []rights.Want) (all []namespace.Inode, err error) {
	for all = s.staleInodes(ctx, wants); len(all) < len(wants); {
		some, err := s.acquireSome(ctx, wants[len(all):])
		if err != nil {
			return nil, err
		}
		all = append(all, some...)
	}
	return all, nil
}

// acquireSome is one call; it answers for the first of wants, at least one.
func (s *Spoke) acquireSome(ctx context.Context, wants []rights.Want) ([]namespace.Inode, error) {
	return call(ctx, s, func(ctx context.Context, ss *session) ([]namespace.Inode, error) {
		grants, states, err := ss.link.Hub.Acquire(ctx, wants)
		if err == nil && (len(states) == 0 || len(states) > len(wants) || len(grants) != len(states)) {
			err = &fabric.Error{Op: "acquire", Code: fabric.Internal}
		}
		if err != nil {
			return nil, err
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		for i := range states {
			st := &states[i]
			if st.Ino == 0 {
				if n := s.inodes[wants[i].Ino]; n != nil {
					n.known = false // it went while what is known of it was on its way
				}
				continue
			}
			s.grant(ss, grants[i])
			st.Attr = s.learn(ss, st)
			if right, _ := ss.held.Right(st.Ino); right&rights.D != 0 {
				s.openDir(st.Ino)
			}
		}
		return states, nil
	})
}

// openDir begins to know a directory's entries under a D grant. mu is held.
func (s *Spoke) openDir(ino fabric.Ino) *directory {
	d := s.dirs[ino]
	if d == nil {
		// A change of our own that was answered before D came may be later than what came with D.
		d = &directory{entries: map[string]entry{}, changed: s.answers, since: s.sess.ivers.newest(ino)}
		s.dirs[ino] = d
	}
	s.clock++
	d.used = s.clock
	return d
}

// dir gives what is known of a directory, nil if D does not hold. mu is held.
func (s *Spoke) dir(ino fabric.Ino) *directory {
	d := s.dirs[ino]
	if d == nil || !s.valid(ino, rights.D) {
		return nil
	}
	s.clock++
	d.used, d.unused = s.clock, 0
	return d
}

// set learns an entry, under a copy of its name. mu is held.
func (d *directory) set(name string, e entry) {
	d.next = max(d.next, e.cookie+1)
	if old, ok := d.entries[name]; ok && old.ver > e.ver && e.ver != 0 {
		return
	}
	d.entries[strings.Clone(name)] = e
	d.byCookie, d.byName = nil, nil
}

// lookup finds a name in a directory, in what is held or at the hub. A file of up to want bytes comes
// whole with the hub's answer.
func (s *Spoke) lookup(ctx context.Context, dir fabric.Ino, name string, want int) (fabric.Attr, error) {
	if name == fabric.SnapshotDir {
		return s.snapshots(ctx, dir)
	}
	s.mu.Lock()
	if d := s.dir(dir); d != nil && !s.changing(dir, name) {
		e, ok := d.entries[name]
		if ok && e.ino != 0 {
			s.mu.Unlock()
			a, err := s.stat(ctx, e.ino)
			if err != nil && fabric.CodeOf(err) != fabric.Stale || err == nil && s.named(dir, name, e) {
				return a, err
			}
		} else if ok || d.complete {
			s.mu.Unlock()
			return fabric.Attr{}, fabric.NotExist
		} else {
			s.mu.Unlock()
		}
	} else {
		s.mu.Unlock()
	}
	found, err := s.find(ctx, dir, []string{name}, want)
	if err != nil {
		return fabric.Attr{}, err
	}
	switch {
	case found[0].Inode.Ino == 0:
		return fabric.Attr{}, fabric.Stale
	case len(found) < 2:
		return fabric.Attr{}, fabric.NotDir
	case found[1].Inode.Ino == 0:
		return fabric.Attr{}, fabric.NotExist
	}
	return found[1].Inode.Attr, nil
}

// named says whether a directory is still known to have an inode under a name. If not, attributes that were
// asked for meanwhile may be from after a change that took the name away.
func (s *Spoke) named(dir fabric.Ino, name string, e entry) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.noteNameLocked(e.ino, dir, name)
	d := s.dir(dir)
	return d != nil && d.entries[name].ino == e.ino && d.entries[name].cookie == e.cookie && !s.changing(dir, name)
}

// find follows a path at the hub in one call and learns all that it brings. The first Found is dir
// itself.
func (s *Spoke) find(ctx context.Context, dir fabric.Ino, path []string, want int) ([]namespace.Found, error) {
	if found := s.stalePath(ctx, dir, path); found != nil {
		return found, nil
	}
	return call(ctx, s, func(ctx context.Context, ss *session) ([]namespace.Found, error) {
		s.mu.Lock()
		asked := s.answers
		s.mu.Unlock()
		grants, found, err := ss.link.Hub.Lookup(ctx, dir, path, want)
		if err == nil && len(found) == 0 {
			err = fabric.Internal
		}
		if err != nil {
			return nil, err
		}
		s.mu.Lock()
		for _, g := range grants {
			if s.grant(ss, g) && g.Right&rights.D != 0 {
				s.openDir(g.Ino)
			}
		}
		last := &found[len(found)-1].Inode
		links := last.Nlink
		if ss == s.sess {
			s.learnFound(ss, found, asked)
		}
		torn := last.Type != fabric.TypeDir && last.Nlink != links && s.answers != asked
		s.mu.Unlock()
		if torn { // the name is from before a change of our own, the attributes from after it: ask again
			return nil, fabric.Unavailable
		}
		for i := range found {
			for _, b := range found[i].Blobs {
				if err := s.cache.Take(b); err != nil {
					s.deps.Slog.Warn("a lookup brought a bad blob", "blob", b.Ref, "err", err)
				}
			}
		}
		return found, nil
	})
}

// learnFound keeps the steps of a lookup, as far as rights cover them. asked is what Spoke.answers was
// when the hub was asked: a change of our own that was answered since knows better. mu is held.
func (s *Spoke) learnFound(ss *session, found []namespace.Found, asked uint64) {
	current := false // the directory of the step, which is the step before
	for i := range found {
		f := &found[i]
		if d := s.dir(f.Dir); d != nil && current && f.Name != fabric.SnapshotDir && d.changed <= asked {
			d.set(f.Name, entry{ino: f.Inode.Ino, cookie: f.Cookie, ver: found[i-1].Inode.Iver})
		}
		if f.Inode.Ino != 0 {
			current = ss.ivers.current(&f.Inode.Attr)
			f.Inode.Attr = s.learn(ss, &f.Inode)
			if i > 0 {
				s.noteNameLocked(f.Inode.Ino, f.Dir, f.Name)
			}
		}
	}
	s.boundEntries(len(found))
}
