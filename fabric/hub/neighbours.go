package hub

import (
	"context"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/feature"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// This file carries out rights.Neighbours. See "Several nodes" in docs/internals/write-order.md.

const (
	// pollPatience is how long a node may ignore a poll before those go on who can do without its answer.
	pollPatience = time.Second
	// arrivalPatience limits how long a grant waits for other nodes' uploads. It outlasts a writer's window.
	arrivalPatience = 4 * time.Second
)

// answersPolls reports whether a session's release knows them.
func answersPolls(s namespace.Session) bool { return feature.Has(s.Version, feature.Neighbours) }

// othersRound is one request's wait for the nodes near its site.
type othersRound struct {
	at    rights.Site
	nodes []string
	after uint64 // only answers to later polls count
}

// pollLocked asks the other nodes within reach of a site to publish its user's closed files.
func (s *Session) pollLocked(at rights.Site, reach rights.Reach) othersRound {
	n, now := s.n, s.n.deps.Boot()
	r := othersRound{at, n.neighbours.Others(now, s.node, at, reach), n.neighbours.Polls()}
	for _, node := range r.nodes {
		poll := n.neighbours.Ask(now, node, at.UID, r.after)
		if other := n.byNode[node]; other != nil && poll != nil {
			other.sendLocked(poll)
		}
	}
	return r
}

// isOutLocked reports whether a node certainly has no lease, and so changes nothing.
func (n *Namespace) isOutLocked(node string) bool {
	return n.byNode[node] == nil || n.silentLocked(n.byNode[node])
}

func (n *Namespace) unfinishedLocked(node string, at rights.Site, reach rights.Reach, file fabric.Ino) (rights.Unfinished, bool) {
	var heard fabric.Instant
	if other := n.byNode[node]; other != nil {
		heard = other.lastRenewal
	}
	return n.neighbours.Unfinished(n.deps.Boot(), heard, node, at, reach, file)
}

// awaitAnswersLocked waits until each node of a round has answered, is out, or is not worth the wait. It returns those that have not
// answered, and releases the lock meanwhile.
func (s *Session) awaitAnswersLocked(
	ctx context.Context, r othersRound, isWorthWaiting func(node string, unheard time.Duration) bool,
) (unanswered []string, err error) {
	n := s.n
	for s.code == fabric.OK {
		unanswered = unanswered[:0]
		waits := false
		for _, node := range r.nodes {
			if answered, unheard := n.neighbours.Progress(n.deps.Boot(), node, r.at.UID, r.after); !answered {
				unanswered = append(unanswered, node)
				waits = waits || !n.isOutLocked(node) && isWorthWaiting(node, unheard)
			}
		}
		if !waits {
			return unanswered, nil
		}
		if ctx.Err() != nil {
			return nil, fabric.Canceled
		}
		if n.pollNews == nil {
			n.pollNews = make(chan struct{})
		}
		news := n.pollNews
		n.mu.Unlock()
		select {
		case <-news:
		case <-s.done:
		case <-ctx.Done():
		}
		n.mu.Lock()
	}
	return nil, s.code
}

// wakePollersLocked must follow each answer, and each tick.
func (n *Namespace) wakePollersLocked() {
	if n.pollNews != nil {
		close(n.pollNews)
		n.pollNews = nil
	}
}

// followNeighbours waits until the hub has the files at other nodes that a command's Nearby follows. refused means that the command
// must fail, because it would destroy a file whose successor may be lost with another node.
func (s *Session) followNeighbours(ctx context.Context, ops []namespace.Op) (refused bool, err error) {
	i := slices.IndexFunc(ops, isNearby)
	if i < 0 {
		return false, nil
	}
	n, change := s.n, ops[i].(*namespace.Nearby)
	jobBegan := n.deps.Boot().Add(-change.JobAge)
	reach := rights.Below
	if change.Destroys {
		reach = rights.Around
	}
	var at rights.Site
	var victim fabric.Attr
	n.view(func(v kv.View) {
		at = n.sites.of(v, change.UID, change.Dir)
		if change.JobAge > 0 {
			victim = victimOf(v, ops[0])
		}
	})
	n.mu.Lock()
	defer n.mu.Unlock()
	if s.code != fabric.OK {
		return false, s.code
	}
	lost, err := s.awaitAnswersLocked(ctx, s.pollLocked(at, reach), func(node string, unheard time.Duration) bool {
		if unheard < pollPatience {
			return true
		}
		_, isUnfinished := n.unfinishedLocked(node, at, reach, 0)
		return isUnfinished
	})
	for _, node := range lost {
		s.noteOvertakenLocked(node, at)
	}
	if err != nil || victim.Type != fabric.TypeFile {
		return false, err
	}
	born := n.deps.Boot().Add(time.Duration(victim.Btime) - time.Duration(n.deps.Wall().UnixNano()))
	mayRelyOn := func(node string, from rights.Site, reach rights.Reach) bool {
		u, ok := n.unfinishedLocked(node, from, reach, victim.Ino)
		leftOtherFiles := ok && !u.Named // the victim is not among the node's unfinished files
		jobRanThen := jobBegan < u.Since
		victimIsOlder := born < u.Heard.Add(n.cfg.Rights.Lease) // than the end of the node's lease
		return leftOtherFiles && jobRanThen && victimIsOlder
	}
	refused = slices.ContainsFunc(lost, func(node string) bool { return mayRelyOn(node, at, reach) }) ||
		slices.ContainsFunc(s.overtaken, func(o overtaken) bool {
			return o.covers(at) && n.isOutLocked(o.node) && mayRelyOn(o.node, o.at, rights.Below)
		})
	if refused {
		n.deps.Slog.Warn("refused to remove or replace a file: a silent node may have unpublished files of the same job",
			"node", s.node, "uid", at.UID, "ino", victim.Ino)
	}
	return refused, nil
}

// victimOf returns the inode that an op removes or replaces, if there is one.
func victimOf(v kv.View, op namespace.Op) fabric.Attr {
	var ino fabric.Ino
	switch op := op.(type) {
	case *namespace.Remove:
		ino, _, _ = namespace.GetDentry(v, op.Dir, op.Name)
	case *namespace.Rename:
		ino, _, _ = namespace.GetDentry(v, op.To, op.Name)
	}
	a, _ := namespace.GetAttr(v, ino)
	return a
}

// overtaken is a change that has gone ahead of a silent node's unfinished files below it. It may be a marker, whose older
// checkpoints lie too deep to be near those files.
type overtaken struct {
	node string
	at   rights.Site
}

const maxOvertaken = 64

// covers reports whether a site lies below the change's directory, or below the parent of that.
func (o overtaken) covers(at rights.Site) bool {
	return at.UID == o.at.UID && slices.Contains(at.Path, o.at.Path[min(1, len(o.at.Path)-1)])
}

func (s *Session) noteOvertakenLocked(node string, at rights.Site) {
	isKnown := func(o overtaken) bool {
		return o.node == node && o.at.UID == at.UID && slices.Equal(o.at.Path, at.Path)
	}
	if _, ok := s.n.unfinishedLocked(node, at, rights.Below, 0); ok && !slices.ContainsFunc(s.overtaken, isKnown) {
		s.overtaken = append(s.overtaken[max(0, len(s.overtaken)+1-maxOvertaken):], overtaken{node, at})
	}
}

func isNearby(op namespace.Op) bool {
	_, ok := op.(*namespace.Nearby)
	return ok
}

// arrival is a new grant of W, and the site of its writer.
type arrival struct {
	grant *rights.Grant
	at    rights.Site
}

// arrive sets the Company of new grants. A node is told less than Together only once the others nearby know of it.
func (s *Session) arrive(ctx context.Context, arrivals []arrival) {
	arrivals = slices.DeleteFunc(arrivals, func(a arrival) bool { return len(a.at.Path) == 0 })
	if len(arrivals) == 0 || !s.answersPolls {
		return
	}
	n := s.n
	n.mu.Lock()
	defer n.mu.Unlock()
	began := n.deps.Boot()
	for _, a := range arrivals {
		a.grant.Company = rights.Together
		if s.code == fabric.OK && n.table.Has(s.id, a.grant.Ino)&rights.W != 0 {
			a.grant.Polls = n.neighbours.Polls()
			a.grant.Company = s.joinLocked(ctx, a, began)
		}
	}
}

func (s *Session) joinLocked(ctx context.Context, a arrival, began fabric.Instant) rights.Company {
	n, ino := s.n, a.grant.Ino
	isFile, isBusy := ino != a.at.Path[0], n.neighbours.IsBusy(began, s.node, a.at)
	if isFile {
		n.neighbours.NoteBegun(began, s.node, a.at)
	}
	round := s.pollLocked(a.at, rights.Above)
	if isFile && isBusy {
		return rights.Together
	}
	n.neighbours.Add(began, s.node, ino, a.at)
	unanswered, err := s.awaitAnswersLocked(ctx, round, func(_ string, unheard time.Duration) bool {
		return unheard < pollPatience && n.deps.Boot().Sub(began) < arrivalPatience
	})
	if err != nil || slices.ContainsFunc(unanswered, func(node string) bool { return !n.isOutLocked(node) }) {
		return rights.Together
	}
	if isBusy {
		return rights.Busy
	}
	for _, node := range n.neighbours.Others(n.deps.Boot(), s.node, a.at, rights.Around) {
		if !n.isOutLocked(node) {
			return rights.Near
		}
		if _, isUnfinished := n.unfinishedLocked(node, a.at, rights.Around, 0); isUnfinished {
			return rights.Near
		}
	}
	return rights.Alone
}

// arriveByWants is arrive for the grants of an Acquire.
func (s *Session) arriveByWants(ctx context.Context, wants []rights.Want, grants []rights.Grant, inodes []namespace.Inode) {
	if !slices.ContainsFunc(grants, func(g rights.Grant) bool { return g.Right&rights.W != 0 }) {
		return
	}
	n := s.n
	var arrivals []arrival
	n.view(func(v kv.View) {
		for i, w := range wants {
			switch {
			case grants[i].Right&rights.W == 0:
			case inodes[i].Type == fabric.TypeDir:
				arrivals = append(arrivals, arrival{&grants[i], n.sites.of(v, w.UID, w.Ino)})
			case w.Dir != 0:
				arrivals = append(arrivals, arrival{&grants[i], n.sites.of(v, inodes[i].UID, w.Dir)})
			}
		}
	})
	s.arrive(ctx, arrivals)
}

// arriveByCommand is arrive for the files that an applied command has created. It also records what its deferred ops have created,
// and its publishes.
func (s *Session) arriveByCommand(ctx context.Context, ops []namespace.Op, results []namespace.OpResult, grants []rights.Grant) {
	n := s.n
	var arrivals []arrival
	for i, op := range ops[:min(len(ops), len(results))] {
		switch op := op.(type) {
		case *namespace.Make:
			if results[i].Code == fabric.OK && op.Spec.Type == fabric.TypeDir {
				n.sites.note(results[i].Attr.Ino, op.Name)
			}
			at := slices.IndexFunc(grants, func(g rights.Grant) bool { return g.Ino == results[i].Attr.Ino })
			if at >= 0 && op.Name != "" {
				n.view(func(v kv.View) { arrivals = append(arrivals, arrival{&grants[at], n.sites.of(v, op.Who.UID, op.Dir)}) })
			}
		case *namespace.Reintegrate:
			s.addDeferredPlaces(op)
		case *namespace.Publish:
			n.mu.Lock()
			if s.code == fabric.OK && results[i].Code == fabric.OK {
				n.neighbours.NotePublish(n.deps.Boot(), s.node, op.Ino)
			}
			n.mu.Unlock()
		}
	}
	s.arrive(ctx, arrivals)
}

// addDeferredPlaces records the inodes that deferred ops have created. They have their directory's Company, so nobody is asked.
func (s *Session) addDeferredPlaces(op *namespace.Reintegrate) {
	if !s.answersPolls {
		return
	}
	type made struct {
		ino fabric.Ino
		at  rights.Site
	}
	var all []made
	var last rights.Site
	n := s.n
	n.view(func(v kv.View) {
		for i := range op.Steps {
			create, ok := op.Steps[i].Op.(*namespace.Make)
			if !ok {
				continue
			}
			if len(last.Path) == 0 || last.Path[0] != create.Dir || last.UID != create.Who.UID {
				last = n.sites.of(v, create.Who.UID, create.Dir)
				all = append(all, made{create.Dir, last})
			}
			switch ino := op.Steps[i].Made(); create.Spec.Type {
			case fabric.TypeFile:
				all = append(all, made{ino, last})
			case fabric.TypeDir:
				n.sites.note(ino, create.Name)
				all = append(all, made{ino, n.sites.of(v, create.Who.UID, ino)})
			}
		}
	})
	n.mu.Lock()
	defer n.mu.Unlock()
	now := n.deps.Boot()
	for _, m := range all {
		if s.code != fabric.OK || len(m.at.Path) == 0 || n.table.Has(s.id, m.ino)&rights.W == 0 {
			continue
		}
		n.neighbours.Add(now, s.node, m.ino, m.at)
		if m.ino != m.at.Path[0] {
			n.neighbours.NoteBegun(now, s.node, m.at)
		}
	}
}
