package node

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/monitor/health"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
)

// pausedNode answers once it is closed.
type pausedNode chan struct{}

func (n pausedNode) RoundTrip(r *http.Request) (*http.Response, error) {
	select {
	case <-n:
		return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader("{}"))}, nil
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

func TestAHungNodeIsWaitedForOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls statusCalls
		node := make(pausedNode)
		expect := func(what string, wait time.Duration, want error) {
			ctx, cancel := context.WithTimeout(t.Context(), askTimeout)
			defer cancel()
			began := time.Now()
			a := calls.ask(ctx, hubnode.Link{Name: "west/a", Spoke: "west", Transport: node})
			if took := time.Since(began); took != wait || a.Err != want {
				t.Errorf("%s: got %v after %v", what, a.Err, took)
			}
		}
		expect("at first", askTimeout, errNoStatus)
		expect("while it hangs", 0, errNoStatus)
		close(node)
		synctest.Wait()
		expect("once it is back", 0, nil)
	})
}

func TestAQuickViewWaitsASecondForAHungNodeAndThenNeverAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls statusCalls
		node := make(pausedNode)
		expect := func(what string, wait time.Duration, want error) {
			began := time.Now()
			a := calls.askQuickly(t.Context(), hubnode.Link{Name: "west/a", Spoke: "west", Transport: node})
			if took := time.Since(began); took != wait || a.Err != want {
				t.Errorf("%s: got %v after %v", what, a.Err, took)
			}
		}
		expect("at first", quickTimeout, health.ErrAwaited)
		expect("while it is late", 0, health.ErrAwaited)
		time.Sleep(askTimeout)
		for began := time.Now(); time.Since(began) < 5*maxOverdue/2; time.Sleep(2100 * time.Millisecond) {
			expect("while it hangs", 0, errNoStatus)
		}
		close(node)
		synctest.Wait()
		expect("once it is back", 0, nil)

		node = make(pausedNode)
		expect("when it is only slow", quickTimeout, nil)
		time.Sleep(askTimeout)
		expect("when it hangs again", 0, errNoStatus)
		time.Sleep(maxOverdue + maxAnswerAge)
		if _, last := calls.known("west/a"); last != nil || len(calls.nodes) > 0 {
			t.Errorf("a node that nobody asks for is remembered: %v", calls.nodes)
		}
	})
}
