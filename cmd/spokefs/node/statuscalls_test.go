package node

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric/hubnode"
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
