package node

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/monitor/health"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
)

const (
	// quickTimeout is how long a quick view of the fabric waits for a node.
	quickTimeout = time.Second
	// maxOverdue is how long a call for a node's status may stay open.
	maxOverdue = time.Minute
	// maxAnswerAge is how long a node's last answer may stand in for one that is late.
	maxAnswerAge = 10 * time.Second
	// maxSpokeStatus bounds the bytes of a spoke's answer.
	maxSpokeStatus = 2 << 20
)

var errNoStatus = errors.New("no answer within " + askTimeout.String())

// statusCalls asks other nodes for their status. A call stays open when its caller has stopped waiting, so that the next
// caller knows whether the node is slow or hangs. The zero value is ready.
type statusCalls struct {
	mu    sync.Mutex
	nodes map[string]nodeCalls // only those with an open call or a recent answer
}

// nodeCalls is what the calls to one node have shown.
type nodeCalls struct {
	silentSince time.Time      // the start of the first call since the last one ended, or zero
	last        *health.Answer // of the call that ended last, for maxAnswerAge
}

// ask waits for a node's status until ctx ends, unless the node is known to hang.
func (s *statusCalls) ask(ctx context.Context, link hubnode.Link) health.Answer {
	if silence, _ := s.known(link.Name); silence < askTimeout {
		select {
		case a := <-s.start(link):
			return a
		case <-ctx.Done():
		}
	}
	return health.Answer{Name: link.Name, Err: errNoStatus}
}

// askQuickly waits at most quickTimeout, and not at all for a node that is late already. Then it returns the node's last
// answer, or health.ErrAwaited.
func (s *statusCalls) askQuickly(ctx context.Context, link hubnode.Link) health.Answer {
	silence, last := s.known(link.Name)
	if silence >= askTimeout {
		return health.Answer{Name: link.Name, Err: errNoStatus}
	}
	if silence < quickTimeout {
		answer := s.start(link)
		if last == nil || last.Err != errNoStatus {
			select {
			case a := <-answer:
				return a
			case <-time.After(quickTimeout):
			case <-ctx.Done():
			}
		}
	}
	if last == nil {
		return health.Answer{Name: link.Name, Err: health.ErrAwaited}
	}
	return *last
}

// known returns for how long a node has owed an answer, and its last answer if that is recent.
func (s *statusCalls) known(name string) (silence time.Duration, last *health.Answer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.nodes[name]
	if !n.silentSince.IsZero() {
		silence = time.Since(n.silentSince)
	}
	return silence, n.last
}

func (s *statusCalls) start(link hubnode.Link) <-chan health.Answer {
	if link.Spoke != "" {
		link.Transport = boundedAnswers{link.Transport}
	}
	s.update(link.Name, func(n *nodeCalls) { n.silentSince = cmp.Or(n.silentSince, time.Now()) })
	answer := make(chan health.Answer, 1)
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), maxOverdue)
		defer cancel()
		a := health.Answer{Name: link.Name}
		if a.Status, a.Err = link.Client().Status(ctx); ctx.Err() != nil {
			a.Err = errNoStatus
		}
		s.remember(&a)
		answer <- a
	}()
	return answer
}

func (s *statusCalls) remember(a *health.Answer) {
	s.update(a.Name, func(n *nodeCalls) { *n = nodeCalls{last: a} })
	time.AfterFunc(maxAnswerAge, func() {
		s.update(a.Name, func(n *nodeCalls) {
			if n.last == a {
				n.last = nil
			}
		})
	})
}

func (s *statusCalls) update(name string, change func(*nodeCalls)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.nodes == nil {
		s.nodes = map[string]nodeCalls{}
	}
	n := s.nodes[name]
	change(&n)
	if s.nodes[name] = n; n == (nodeCalls{}) {
		delete(s.nodes, name)
	}
}

// boundedAnswers fails a response that is larger than maxSpokeStatus.
type boundedAnswers struct{ http.RoundTripper }

func (b boundedAnswers) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := b.RoundTripper.RoundTrip(r)
	if err == nil {
		resp.Body = http.MaxBytesReader(nil, resp.Body, maxSpokeStatus)
	}
	return resp, err
}
