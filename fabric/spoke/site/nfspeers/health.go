package nfspeers

import (
	"context"
	"maps"
	"time"

	"github.com/spokefs/spokefs/fabric/spoke/site/sitecache"
)

const (
	// hubTime is how long the hub may take to answer. It is less than answerTime.
	hubTime = 1500 * time.Millisecond
	// checkLife is how long the result of a check is used.
	checkLife = time.Second
	// checkMemory is how long it is remembered.
	checkMemory = time.Minute
)

// health is what a node says of itself. It is zero for a node that does not answer.
type health struct {
	Answers    bool `json:"answers"`
	ReachesHub bool `json:"reaches_hub"`
	Drained    bool `json:"drained"`
}

// check is one question about a node's health, which all callers share.
type check struct {
	done  chan struct{}
	first bool // there is no earlier result
	// Peers.mu guards these until done is closed.
	result health    // until then, that of the check before
	ended  time.Time // zero until then
	heard  bool      // the node has sent something on a forwarded connection meanwhile
}

func (c *check) await() health {
	<-c.done
	return c.result
}

func (c *check) olderThan(age time.Duration) bool {
	return !c.ended.IsZero() && time.Since(c.ended) > age
}

// check returns a node's running or recent check, or starts one.
func (p *Peers) check(name string) *check {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.checks, func(_ string, c *check) bool { return c.olderThan(checkMemory) })
	last := p.checks[name]
	if last != nil && !last.olderThan(checkLife) {
		return last
	}
	c := &check{done: make(chan struct{}), first: last == nil}
	if last != nil {
		c.result = last.result
	}
	p.checks[name] = c
	go func() {
		defer close(c.done)
		result := p.ask(name)
		p.mu.Lock()
		defer p.mu.Unlock()
		if !result.Answers && c.heard { // it is only busy
			result = health{Answers: true, ReachesHub: true}
		}
		if !result.ReachesHub && (last == nil || last.result.ReachesHub) {
			p.log.Warn("nfs: a node cannot serve its clients", "node", name, "answers", result.Answers)
		}
		c.result = result
		c.ended = time.Now()
	}()
	return c
}

func (p *Peers) noteHeard(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c := p.checks[name]; c != nil {
		c.heard = true
	}
}

func (p *Peers) ask(name string) health {
	if name == p.name {
		ctx, cancel := context.WithTimeout(context.Background(), hubTime)
		defer cancel()
		return health{Answers: true, ReachesHub: p.node.ReachesHub(ctx), Drained: p.node.Drained()}
	}
	ctx, cancel := context.WithTimeout(context.Background(), answerTime)
	defer cancel()
	h, _ := sitecache.Call[health](ctx, p.site, name, sitecache.ServiceNFSHealth, struct{}{})
	return h
}

// Serves implements nfs.Siblings. A node without the hub keeps its clients if this one has no hub either.
func (p *Peers) Serves(tag uint32) bool {
	name := p.nameOf(tag)
	if name == "" {
		return false
	}
	h := p.check(name).await()
	return h.ReachesHub || h.Answers && !p.check(p.name).await().ReachesHub
}

// suspected reports whether a node is in doubt: it has failed its last check, or is in its first.
func (p *Peers) suspected(name string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.checks[name]
	return c != nil && !c.result.ReachesHub
}

// Others returns how many other nodes were asked, and how many of them could take over this node's clients. It does not
// wait, so it tells what the previous call has found. A node counts as able until it has been asked.
func (p *Peers) Others() (asked, able int) {
	for _, name := range p.asked() {
		c := p.check(name)
		asked++
		p.mu.Lock()
		if c.first && c.ended.IsZero() || c.result.ReachesHub && !c.result.Drained {
			able++
		}
		p.mu.Unlock()
	}
	return asked, able
}
