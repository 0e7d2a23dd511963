package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/monitor/health"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
)

// This file checks one rule: if a client's calls have failed or hung for a minute, some finding names the cause.

const (
	// noticeTime is the rule's minute.
	noticeTime = time.Minute
	// lookEvery is how often the operator looks. It is odd, so that a look falls on no other timer.
	lookEvery = 5*time.Second + 7919*time.Nanosecond
)

// cause is what a finding must say: its code without "Spokefs", and words of its summary or its node's name.
type cause struct{ code, words string }

func (c cause) isNamedBy(f admin.Finding) bool {
	return f.Code == "Spokefs"+c.code && strings.Contains(f.Node+" "+f.Summary, c.words)
}

// passingCauses are those of the faults in faults_test.go, which come and go.
var passingCauses = []cause{{code: "NodeUnreachable"}, {code: "LeaseLapsed"}, {code: "FilesHeld"}, {code: "BucketFailing"},
	{code: "LocksStalled"}, {code: "RequestsStalled"}}

// watchFindings applies the rule until ctx ends, and returns how often it found a trouble and its cause. One look without a
// finding is allowed, because a fault may just have ended.
func (w *world) watchFindings(ctx context.Context, causes []cause) (explained int) {
	unexplained := map[*node]int{}
	for pause(ctx, lookEvery) {
		troubles := w.complaints.olderThan(noticeTime)
		for _, n := range w.nodes {
			if troubles[n] == "" {
				continue
			}
			found := w.findingsFor(n)
			named := func(c cause) bool { return slices.ContainsFunc(found, c.isNamedBy) }
			if slices.ContainsFunc(causes, named) {
				explained++
				delete(unexplained, n)
				continue
			}
			unexplained[n]++
			if unexplained[n] == 2 {
				w.fail("at %s %s, and no finding names %v: %s", n.name, troubles[n], causes, summaries(found))
			}
		}
	}
	return explained
}

func summaries(found []admin.Finding) (all []string) {
	for _, f := range found {
		all = append(all, fmt.Sprintf("%s at %s: %s;", f.Code, f.Node, f.Summary))
	}
	return all
}

// findingsFor returns what "spokefs status" shows at the hub and at one node.
func (w *world) findingsFor(at *node) []admin.Finding {
	var hubs, spokes []health.Answer
	for _, n := range w.hubs.nodes {
		if h, life := n.process(); life.Err() == nil {
			s := admin.Status{Time: n.clock.Wall(), Namespaces: []admin.Namespace{{Name: w.hubs.info.Name}}}
			h.DescribeBriefly(&s)
			hubs = append(hubs, health.Answer{Name: s.Node, Status: s})
		}
	}
	var admitted []string
	for _, n := range w.nodes {
		admitted = append(admitted, n.name)
		answer := n.status()
		if n.link.isCut() {
			answer.Err = fabric.Unavailable
		}
		spokes = append(spokes, answer)
	}
	found := health.Combine(hubs, spokes, admitted).Findings
	if own := at.status(); own.Err == nil {
		found = append(found, health.Check(&own.Status)...)
	}
	return found
}

func (n *node) status() health.Answer {
	a := health.Answer{Name: n.peer().SessionName()}
	n.mu.Lock()
	p := n.process
	n.mu.Unlock()
	if p == nil {
		a.Err = errors.New("no process serves")
		return a
	}
	a.Status = admin.Status{Node: a.Name, Time: n.clock.Wall()}
	p.server.Describe(&a.Status)
	p.server.Measure(p.ctx, &a.Status)
	a.Status.Waiting = append(a.Status.Waiting, n.w.complaints.pendingAt(p)...)
	return a
}

func (l *wan) isCut() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.out || l.back
}
