package warmup

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	mathrand "math/rand/v2"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/storage"
)

// A job of the site runs at every node, for the blobs that the node owns. Nodes tell each other of such jobs, and the
// latest order for a job wins, so no node is in charge. When nodes come or go, each runs the job again for its new share.

const (
	// gossipEvery is how often a node compares its pins with those of one other node.
	gossipEvery = 30 * time.Second
	// settleTime is how long the site's nodes must be unchanged before jobs are run again.
	settleTime = time.Second
	askTime    = 5 * time.Second // for another node's answer
	askers     = 32              // nodes that are asked at once
	// reportsTime is how long the other nodes' reports are reused.
	reportsTime = 500 * time.Millisecond
	// orderTime is how long the order that ended a job is remembered. A node that was away for longer brings its pin back.
	orderTime = 30 * 24 * time.Hour
	maxOrders = 10 * maxLive
)

// Site is the nodes that share their caches.
type Site interface {
	// View returns the other nodes, a number that identifies all nodes and their shares, and a channel that is closed when
	// that changes.
	View() (others []string, view uint64, changed <-chan struct{})
	// Owns reports whether a run is in this node's share.
	Owns(cache.Run) bool
	// Exchange calls Manager.Exchange at another node.
	Exchange(ctx context.Context, node string, m Message) (Message, error)
}

// Order starts, repeats or ends a job of the site.
type Order struct {
	Request admin.WarmRequest `json:"request"`
	Stamp   int64             `json:"stamp"` // the time in ns, or more than that of the order before
	Ended   bool              `json:"ended,omitempty"`
}

// Message is what nodes tell each other. Its maps are by a job's key, which is the same at all nodes.
type Message struct {
	Orders map[string]Order         `json:"orders,omitempty"`
	Jobs   map[string]admin.WarmJob `json:"jobs,omitempty"` // in an answer: the node's own part
}

// siteKey returns the key of a new job. Pins of one subtree are one job.
func siteKey(r admin.WarmRequest) string {
	if r.Pin {
		return "pin " + r.Portal + ":" + r.Path
	}
	return "warm " + rand.Text()
}

func (m *Manager) checkSite(r admin.WarmRequest) error {
	switch {
	case r.Holder != nil:
		return fmt.Errorf("%w: a job of the site takes no holder", fabric.Invalid)
	case m.deps.Site == nil || m.deps.Shared != nil && !m.deps.Shared(r.Portal):
		return fmt.Errorf("%w: a job of the site needs [spoke.peer], and a portal of the node's own hub", fabric.Invalid)
	}
	return nil
}

// order carries out a new order here, and passes it to the other nodes. The caller must not hold control.
func (m *Manager) order(ctx context.Context, key string, r admin.WarmRequest, ended bool) (admin.WarmJob, error) {
	m.control.Lock()
	m.mu.Lock()
	if last := m.orders[key]; !hasFilters(r) && !last.Ended { // a node that joins later knows only this order
		r.Include, r.Exclude = last.Request.Include, last.Request.Exclude
	}
	o := Order{r, max(time.Now().UnixNano(), m.orders[key].Stamp+1), ended}
	m.mu.Unlock()
	status, err := m.obey(key, o)
	m.control.Unlock()
	if err == nil && m.deps.Site != nil {
		m.askAll(context.WithoutCancel(ctx), map[string]Order{key: o})
	}
	return status, err
}

// obey carries out an order, unless a later one is known. The caller holds control.
func (m *Manager) obey(key string, o Order) (admin.WarmJob, error) {
	m.mu.Lock()
	known, ok := m.orders[key]
	if !ok && len(m.orders) >= maxOrders {
		m.mu.Unlock()
		return admin.WarmJob{}, fmt.Errorf("%w: a site remembers at most %d jobs", fabric.TooBig, maxOrders)
	}
	if ok && known.Stamp >= o.Stamp {
		m.mu.Unlock()
		return admin.WarmJob{}, nil
	}
	m.orders[key] = o
	m.mu.Unlock()
	switch found := m.find(func(s admin.WarmJob) bool { return s.SiteKey == key }); {
	case len(found) > 0 && o.Ended:
		return m.end(found[0])
	case len(found) > 0:
		return m.restartWith(found[0], o.Request)
	case !o.Ended:
		status, err := m.add(o.Request, key)
		if err != nil {
			m.mu.Lock()
			defer m.mu.Unlock()
			delete(m.orders, key)
		}
		return status, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return admin.WarmJob{}, m.saveLocked()
}

// Exchange carries out another node's orders, and returns this node's orders for pins and its part of the jobs.
func (m *Manager) Exchange(in Message) Message {
	m.obeyAll(in.Orders)
	out := Message{Orders: m.pinOrders(), Jobs: map[string]admin.WarmJob{}}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, j := range m.jobs {
		if j.status.Site {
			out.Jobs[j.status.SiteKey] = j.status
		}
	}
	return out
}

func (m *Manager) obeyAll(orders map[string]Order) {
	m.control.Lock()
	defer m.control.Unlock()
	for _, key := range slices.Sorted(maps.Keys(orders)) {
		o := orders[key]
		if m.deps.Barred != nil && m.deps.Barred(o.Request.Portal) {
			continue
		}
		err := validate(o.Request)
		if err == nil && o.Request.Site && o.Request.Holder == nil {
			_, err = m.obey(key, o)
		}
		if err != nil {
			m.deps.Log.Warn("cannot take part in a job of the site", "portal", o.Request.Portal, "path", o.Request.Path, "err", err)
		}
	}
}

// pinOrders returns the orders that every node should know, and forgets those that no longer matter.
func (m *Manager) pinOrders() map[string]Order {
	m.mu.Lock()
	defer m.mu.Unlock()
	pins := map[string]Order{}
	for key, o := range m.orders {
		switch age := time.Since(time.Unix(0, o.Stamp)); {
		case o.Ended && age > orderTime, !o.Request.Pin && age > time.Hour:
			delete(m.orders, key)
		case o.Request.Pin:
			pins[key] = o
		}
	}
	return pins
}

// report is another node's answer.
type report struct {
	node string
	jobs map[string]admin.WarmJob
	err  error
}

func (m *Manager) ask(ctx context.Context, node string, orders map[string]Order) report {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	answer, err := m.deps.Site.Exchange(ctx, node, Message{Orders: orders})
	m.obeyAll(answer.Orders)
	return report{node, answer.Jobs, err}
}

// reports has the other nodes' latest answers.
type reports struct {
	mu   sync.Mutex // held while they are asked
	all  []report
	view uint64
	at   time.Time
}

// askAll passes orders to all other nodes, and returns their reports. Without orders it may return recent ones.
func (m *Manager) askAll(ctx context.Context, orders map[string]Order) (_ []report, view uint64) {
	r := &m.reports
	r.mu.Lock()
	defer r.mu.Unlock()
	others, view, _ := m.deps.Site.View()
	if orders == nil && view == r.view && time.Since(r.at) < reportsTime {
		return r.all, view
	}
	send := m.pinOrders()
	maps.Copy(send, orders)
	all := make([]report, len(others))
	var asking errgroup.Group
	asking.SetLimit(askers)
	for i, node := range others {
		asking.Go(func() error {
			all[i] = m.ask(ctx, node, send)
			return nil
		})
	}
	asking.Wait()
	r.all, r.view, r.at = all, view, time.Now()
	return all, view
}

// combine returns a job as the whole site has done it. view identifies the site's present nodes.
func combine(own admin.WarmJob, others []report, view uint64) admin.WarmJob {
	rank := []string{admin.WarmDone, admin.WarmCanceled, admin.WarmFailed, admin.WarmQueued, admin.WarmScanning, admin.WarmFetching}
	sum := own
	sum.State, sum.Error, sum.Bytes, sum.DoneBytes = admin.WarmDone, "", 0, 0
	parts := 0
	for _, r := range append([]report{{jobs: map[string]admin.WarmJob{own.SiteKey: own}}}, others...) {
		part, ok := r.jobs[own.SiteKey]
		switch {
		case r.err != nil:
			part = admin.WarmJob{State: admin.WarmFailed, Error: r.err.Error()}
		case !ok && !own.Pin: // it has joined since
			continue
		case !ok, own.Pin && part.SiteView != view && !part.Active(): // it is about to run
			part.State, part.Error = admin.WarmQueued, ""
		case part.Error != "" && r.node != "":
			part.Error = "node " + r.node + ": " + part.Error
		case !own.Pin && part.State == admin.WarmDone && own.State == admin.WarmDone && part.SiteView != own.SiteView:
			part.State, part.Error = admin.WarmFailed, errSiteChanged
		}
		parts++
		sum.Bytes += part.Bytes
		sum.DoneBytes += part.DoneBytes
		sum.Error = cmp.Or(sum.Error, part.Error)
		if slices.Index(rank, part.State) > slices.Index(rank, sum.State) {
			sum.State = part.State
		}
	}
	if sum.State == admin.WarmDone && parts < own.Nodes {
		sum.State, sum.Error = admin.WarmFailed, errSiteChanged
	}
	return sum
}

const errSiteChanged = "the site's nodes have changed since, so a part may be missing; resume the job"

// followSite runs the site's jobs again when its nodes change, and spreads the pins, until the Manager is closed.
func (m *Manager) followSite() {
	others, view, changed := m.deps.Site.View()
	settled := time.After(settleTime)
	for {
		select {
		case <-changed:
			others, view, changed = m.deps.Site.View()
			settled = time.After(settleTime)
			continue
		case <-settled:
		case <-m.ctx.Done():
			return
		}
		if settled = time.After(gossipEvery); len(others) > 0 {
			m.ask(m.ctx, others[mathrand.IntN(len(others))], m.pinOrders())
		}
		m.control.Lock()
		for _, j := range m.find(func(s admin.WarmJob) bool { return s.Site && s.SiteView != view && (s.Pin || s.Active()) }) {
			m.restartWith(j, admin.WarmRequest{}) // the state is saved again when it ends
		}
		m.control.Unlock()
	}
}

// keepShare removes the blobs that other nodes own from the lists of a batch of files, and returns the bytes of the rest.
func (m *Manager) keepShare(blobs [][]storage.Ref, runs [][]cache.Run) (bytes int64) {
	var last cache.Run
	var owned bool
	for file := range blobs {
		var refs []storage.Ref
		var kept []cache.Run
		for i, ref := range blobs[file] {
			run := cache.RunOf(ref)
			if runs[file] != nil {
				run = cmp.Or(runs[file][i], run)
			}
			if run != last {
				last, owned = run, m.deps.Site.Owns(run)
			}
			if owned {
				refs, kept, bytes = append(refs, ref), append(kept, run), bytes+int64(ref.Len)
			}
		}
		blobs[file], runs[file] = refs, kept
	}
	return bytes
}
