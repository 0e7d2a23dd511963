package node

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric/hubnode"
	"github.com/spokefs/spokefs/internal/monitor/health"
)

const (
	// maxOverdue is how long a call for a node's status may stay open.
	maxOverdue = time.Minute
	// maxSpokeStatus bounds the bytes of a spoke's answer.
	maxSpokeStatus = 2 << 20
)

var errNoStatus = errors.New("no answer within " + askTimeout.String())

// statusCalls asks other nodes for their status. A call that misses its deadline stays open, and until it ends nobody waits for
// that node again. The zero value is ready.
type statusCalls struct {
	overdue sync.Map // the contexts of such calls, by the node's name
}

func (s *statusCalls) ask(ctx context.Context, link hubnode.Link) health.Answer {
	silent := health.Answer{Name: link.Name, Err: errNoStatus}
	if _, hung := s.overdue.Load(link.Name); hung {
		return silent
	}
	if link.Spoke != "" {
		link.Transport = boundedAnswers{link.Transport}
	}
	call, cancel := context.WithTimeout(context.WithoutCancel(ctx), maxOverdue)
	answer := make(chan health.Answer, 1)
	go func() {
		defer cancel()
		status, err := link.Client().Status(call)
		answer <- health.Answer{Name: link.Name, Status: status, Err: err}
	}()
	select {
	case a := <-answer:
		return a
	case <-ctx.Done():
	}
	if !errors.Is(ctx.Err(), context.DeadlineExceeded) { // the caller has left
		cancel()
		return silent
	}
	s.overdue.Store(link.Name, call)
	context.AfterFunc(call, func() { s.overdue.CompareAndDelete(link.Name, call) })
	return silent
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
