package rights

import (
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/spokefs/spokefs/fabric"
)

// This file orders a user's changes after the files that the same user has closed nearby at other nodes. A node can have such a
// file only under W, so the leader knows whom to ask. See "Several nodes" in docs/internals/write-order.md.

// Company says what the holder of W must do because its user also works nearby at other nodes.
type Company uint8

// The levels. Each includes those before it.
const (
	Alone    Company = iota
	Near             // the hub must order whatever destroys a file
	Busy             // a close waits briefly for its publish, except in a long run of new files
	Together         // the hub must order all changes, and every close waits
)

// Poll asks a node to publish the files that a user has closed. The user is no longer Alone under any W that the node has by then.
// An Ack with the poll's Number as its Seq and without an inode answers it, and may follow one that reports progress.
type Poll struct {
	UID    uint32
	Number uint64 // grows with each poll of the namespace, starting at term << 32
}

func (*Poll) message() {}

// Site is where a user works: a directory, followed by up to SiteDepth-1 of its ancestors.
type Site struct {
	UID  uint32
	Path []fabric.Ino
	// Names has those of the first directories of Path.
	Names [levels]string
}

// branch returns the name of the site's directory that lies directly below the ancestor so many levels up, without its digits.
// The directories of a job's ranks and saves differ only in numbers, and those of unrelated jobs seldom do.
func (s Site) branch(up int) string {
	return "/" + strings.Map(func(r rune) rune {
		if unicode.IsDigit(r) {
			return -1
		}
		return r
	}, s.Names[up-1])
}

const (
	// SiteDepth limits how far above its files a job's marker is recognized.
	SiteDepth = 8
	// levels is how far below a common ancestor two directories can be near each other. A save has a level for its step, and one
	// for its ranks.
	levels = 2

	// busyFor is how long after a node has begun a file others may be ranks of the same save.
	busyFor = 2 * time.Second
	// A file may lack content until this long after its grant, or after its last publish.
	unfinishedAfterGrant, unfinishedAfterPublish = 10 * time.Minute, 10 * time.Second
	// lossLasts is how long the unfinished files of a silent node count.
	lossLasts = 10 * time.Minute
	// doubtLasts is how long a new leader asks the nodes that have W from its predecessor.
	doubtLasts = 30 * time.Second
)

// Reach says which directories count as seen from a Site.
type Reach uint8

// The reaches. Each includes those before it.
const (
	Below  Reach = iota // the directory and those below it, which a marker may stand for
	Around              // those near it, which may have the successor of a file
	Above               // its ancestors, from which it is Below
)

// spot is a key of the index: a user works so many levels below a directory. levels+1 stands for all that are deeper.
type spot struct {
	uid    uint32
	dir    fabric.Ino
	depth  int
	branch string // if it is set, the spot has only the sites with that Site.branch
}

func (s Site) spots() (all []spot) {
	for depth, dir := range s.Path {
		all = append(all, spot{s.UID, dir, min(depth, levels+1), ""})
		if depth > 0 && depth <= levels {
			all = append(all, spot{s.UID, dir, depth, s.branch(depth)})
		}
	}
	return all
}

// region has the sites of one spot, without those of another. The zero spot has none.
type region struct{ spot, without spot }

func (s Site) reach(r Reach) (all []region) {
	for up, dir := range s.Path {
		if up == 0 || r == Above {
			all = append(all, region{spot: spot{s.UID, dir, 0, ""}})
		}
		for depth := 1; depth <= levels+1; depth++ {
			if up == 0 {
				all = append(all, region{spot: spot{s.UID, dir, depth, ""}})
			} else if r >= Around && up <= levels && depth <= levels { // branches with a name like that of the site's own
				all = append(all, region{spot{s.UID, dir, depth, s.branch(up)}, spot{s.UID, s.Path[up-1], depth - 1, ""}})
			}
		}
	}
	return all
}

// place is an inode under whose W a user may close files without waiting, and destroy them without asking.
type place struct {
	spots     []spot
	polls     uint64 // the number of the newest poll when it was added
	since     fabric.Instant
	lacksTill fabric.Instant // see unfinishedAfterGrant
	isDir     bool           // under W in the node's present session, so it can get new files after a poll
}

// worker is one user at one node.
type worker struct {
	node   string
	uid    uint32
	places map[fabric.Ino]*place

	asked, heard, answered uint64         // numbers of polls
	unheardSince           fabric.Instant // of the oldest poll after heard
}

// Neighbours is the leader's record of where each user works at each node. It is not safe for concurrent use.
type Neighbours struct {
	polls   uint64
	workers map[string]map[uint32]*worker
	places  map[spot]map[*worker]int
	begun   map[spot]map[string]fabric.Instant // when each node has last begun a file
	ended   map[string]fabric.Instant          // the last renewal of each node with places and without a session

	firstPolls  uint64
	doubted     []string // nodes whose places are unknown
	doubtsUntil fabric.Instant
}

// NewNeighbours begins a term in which some nodes already have W.
func NewNeighbours(now fabric.Instant, term fabric.Term, writing []string) *Neighbours {
	first := uint64(term) << 32
	return &Neighbours{
		polls: first, workers: map[string]map[uint32]*worker{}, places: map[spot]map[*worker]int{},
		begun: map[spot]map[string]fabric.Instant{}, ended: map[string]fabric.Instant{},
		firstPolls: first, doubted: writing, doubtsUntil: now.Add(doubtLasts),
	}
}

// Polls returns the number of the newest poll.
func (t *Neighbours) Polls() uint64 { return t.polls }

func (t *Neighbours) worker(node string, uid uint32) *worker {
	if t.workers[node] == nil {
		t.workers[node] = map[uint32]*worker{}
	}
	if t.workers[node][uid] == nil {
		t.workers[node][uid] = &worker{node: node, uid: uid, places: map[fabric.Ino]*place{}}
	}
	return t.workers[node][uid]
}

// Add records that a node has W on a file in a site's directory, or on that directory.
func (t *Neighbours) Add(now fabric.Instant, node string, ino fabric.Ino, at Site) {
	w := t.worker(node, at.UID)
	t.remove(w, ino)
	p := &place{spots: at.spots(), polls: t.polls, since: now, lacksTill: now.Add(unfinishedAfterGrant), isDir: ino == at.Path[0]}
	w.places[ino] = p
	for _, s := range p.spots {
		if t.places[s] == nil {
			t.places[s] = map[*worker]int{}
		}
		t.places[s][w]++
	}
}

func (t *Neighbours) remove(w *worker, ino fabric.Ino) {
	p := w.places[ino]
	if p == nil {
		return
	}
	delete(w.places, ino)
	for _, s := range p.spots {
		if t.places[s][w]--; t.places[s][w] == 0 {
			delete(t.places[s], w)
		}
		if len(t.places[s]) == 0 {
			delete(t.places, s)
		}
	}
}

// Drop records that a node has given W back.
func (t *Neighbours) Drop(node string, ino fabric.Ino) {
	for _, w := range t.workers[node] { // order does not matter
		t.remove(w, ino)
	}
}

// NotePublish records that the hub has some content of a file.
func (t *Neighbours) NotePublish(now fabric.Instant, node string, ino fabric.Ino) {
	for _, w := range t.workers[node] { // order does not matter
		if p := w.places[ino]; p != nil {
			p.lacksTill = now.Add(unfinishedAfterPublish)
		}
	}
}

// NoteBegun records that a node has begun to write a file.
func (t *Neighbours) NoteBegun(now fabric.Instant, node string, at Site) {
	for _, s := range at.spots() {
		if t.begun[s] == nil {
			t.begun[s] = map[string]fabric.Instant{}
		}
		t.begun[s][node] = now
	}
}

// IsBusy reports whether another node has just begun a file near a site.
func (t *Neighbours) IsBusy(now fabric.Instant, node string, at Site) bool {
	for _, in := range at.reach(Above) {
		for other, then := range t.begun[in.spot] { // order does not matter
			if other != node && now.Sub(then) < busyFor && then != t.begun[in.without][other] {
				return true
			}
		}
	}
	return false
}

// Others returns the other nodes that may have closed files within reach of a site, in ascending order.
func (t *Neighbours) Others(now fabric.Instant, node string, at Site, r Reach) (others []string) {
	for _, in := range at.reach(r) {
		for w, places := range t.places[in.spot] { // order does not matter
			if places > t.places[in.without][w] {
				others = append(others, w.node)
			}
		}
	}
	for _, other := range t.doubted {
		if w := t.workers[other][at.UID]; now < t.doubtsUntil && (w == nil || w.answered <= t.firstPolls) {
			others = append(others, other)
		}
	}
	slices.Sort(others)
	return slices.DeleteFunc(slices.Compact(others), func(other string) bool { return other == node })
}

// Ask returns the poll to send so that a node gets one after the number after, or nil if it has got one.
func (t *Neighbours) Ask(now fabric.Instant, node string, uid uint32, after uint64) *Poll {
	w := t.worker(node, uid)
	if w.asked > after {
		return nil
	}
	if w.heard == w.asked {
		w.unheardSince = now
	}
	t.polls++
	w.asked = t.polls
	return &Poll{UID: uid, Number: w.asked}
}

// Unanswered returns the polls to repeat when a node opens an event stream.
func (t *Neighbours) Unanswered(node string) (polls []*Poll) {
	for _, uid := range slices.Sorted(maps.Keys(t.workers[node])) {
		if w := t.workers[node][uid]; w.asked > w.answered {
			polls = append(polls, &Poll{UID: uid, Number: w.asked})
		}
	}
	return polls
}

// Answer records a node's ack of a user's poll. The files that the node had by then no longer count, because their closes now wait.
func (t *Neighbours) Answer(now fabric.Instant, node string, a Ack) {
	w := t.workers[node][a.UID]
	if w == nil || a.Seq <= w.answered || a.Seq > w.asked {
		return
	}
	w.heard, w.unheardSince = max(w.heard, a.Seq), now
	if a.Left > 0 {
		return
	}
	w.answered = a.Seq
	for ino, p := range w.places { // order does not matter
		if !p.isDir && p.polls < a.Seq {
			t.remove(w, ino)
		}
	}
}

// Progress reports whether a node has answered a poll after the number after. If not, unheard is for how long it has not even
// reported progress.
func (t *Neighbours) Progress(now fabric.Instant, node string, uid uint32, after uint64) (answered bool, unheard time.Duration) {
	w := t.worker(node, uid)
	if w.heard < w.asked {
		unheard = now.Sub(w.unheardSince)
	}
	return w.answered > after, unheard
}

// Unfinished describes the files that a node which was last heard at some time may have closed and not published.
type Unfinished struct {
	Since fabric.Instant // when the node began the newest
	Heard fabric.Instant
	Named bool // the file that the caller has named is one of them
}

// Unfinished reports whether a node may have left such files within reach of a site. heard is the last renewal of its session, if
// it has one.
func (t *Neighbours) Unfinished(now, heard fabric.Instant, node string, at Site, r Reach, file fabric.Ino) (u Unfinished, ok bool) {
	if then, ended := t.ended[node]; ended {
		heard = then
	}
	w := t.workers[node][at.UID]
	if w == nil || now.Sub(heard) > lossLasts {
		return u, false
	}
	u.Heard = heard
	reach := at.reach(r)
	for ino, p := range w.places { // order does not matter
		mayLack := p.isDir || heard < p.lacksTill
		isIn := func(in region) bool {
			return slices.Contains(p.spots, in.spot) && !slices.Contains(p.spots, in.without)
		}
		if mayLack && slices.ContainsFunc(reach, isIn) {
			u.Since, ok = max(u.Since, p.since), true
			u.Named = u.Named || ino == file
		}
	}
	return u, ok
}

// Expire records that a node has lost its session, whose last renewal was at heard. Its places stay until it answers a poll.
func (t *Neighbours) Expire(node string, heard fabric.Instant) {
	for _, w := range t.workers[node] { // order does not matter
		t.ended[node] = heard
		for _, p := range w.places { // order does not matter
			if p.isDir {
				p.isDir, p.lacksTill = false, heard.Add(unfinishedAfterGrant)
			}
		}
	}
}

// Return records that a node has a session.
func (t *Neighbours) Return(node string) { delete(t.ended, node) }

// Forget drops all that is known of a node.
func (t *Neighbours) Forget(node string) {
	for _, w := range t.workers[node] { // order does not matter
		for ino := range w.places { // order does not matter
			t.remove(w, ino)
		}
	}
	delete(t.workers, node)
	delete(t.ended, node)
}

// Prune drops what is too old to count.
func (t *Neighbours) Prune(now fabric.Instant) {
	for node, heard := range t.ended { // order does not matter
		if now.Sub(heard) > lossLasts {
			t.Forget(node)
		}
	}
	for s, nodes := range t.begun { // order does not matter
		maps.DeleteFunc(nodes, func(_ string, then fabric.Instant) bool { return now.Sub(then) >= busyFor })
		if len(nodes) == 0 {
			delete(t.begun, s)
		}
	}
}
