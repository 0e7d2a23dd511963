package spokenode

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/host"
)

// slowAnswer is how long the hub may take to answer a spoke before that is reported as a problem.
const slowAnswer = 5 * time.Second

// hubLink tracks whether a spoke node reaches its hub, for the log and for the node's status.
type hubLink struct {
	log *slog.Logger

	mu       sync.Mutex // guards the rest
	hubs     []string
	asked    time.Time // when the request in flight began; zero if there is none
	answered time.Time // when the hub last answered; zero if it has not since the node started
	err      error     // of the last request
	dialErr  error     // of the last dial; the wire client reports only "unavailable"
}

// watchDials returns a dialer that records why dial fails.
func (l *hubLink) watchDials(dial host.Dialer) host.Dialer {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := dial(ctx, addr)
		l.mu.Lock()
		defer l.mu.Unlock()
		l.dialErr = err
		return conn, err
	}
}

func (l *hubLink) setHubs(hubs []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hubs = hubs
}

// ask makes a request of the hub, and logs when the outcome differs from that of the one before.
func (l *hubLink) ask(ctx context.Context, request func(context.Context) ([]byte, error)) ([]byte, error) {
	l.mu.Lock()
	l.asked = time.Now()
	l.mu.Unlock()
	answer, err := request(ctx)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.asked = (time.Time{}); ctx.Err() != nil {
		return answer, err
	}
	changed := fabric.CodeOf(err) != fabric.CodeOf(l.err)
	if l.err = err; err == nil {
		l.answered = time.Now()
	}
	if changed && err == nil {
		l.log.Info("connected to the hub")
	} else if changed {
		l.log.Warn("no connection to the hub; will retry", "err", l.problemLocked())
	}
	return answer, err
}

// unavailable reports whether the last request found no hub that would answer this node.
func (l *hubLink) unavailable() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return fabric.CodeOf(l.err) == fabric.Unavailable
}

// problem describes why the node is out of touch with its hub, or returns "".
func (l *hubLink) problem() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.problemLocked()
}

func (l *hubLink) problemLocked() string {
	cause := "it does not answer, has no leader, or a certificate is refused, as when a clock is far off (this node's date is " +
		time.Now().UTC().Format(time.DateOnly) + ") or the hub was restored without its recovery key"
	switch code := fabric.CodeOf(l.err); {
	case code == fabric.Denied:
		return "this spoke is revoked, or unknown to the hub: see 'spokefs spoke list' there"
	case code == fabric.OK && (l.asked.IsZero() || time.Since(l.asked) < slowAnswer):
		return ""
	case code != fabric.OK && code != fabric.Unavailable:
		cause = l.err.Error()
	case l.dialErr != nil:
		cause = l.dialErr.Error()
	}
	since := ""
	if !l.answered.IsZero() {
		since = fmt.Sprintf(" (last answer %v ago)", time.Since(l.answered).Round(time.Second))
	}
	return fmt.Sprintf("cannot reach the hub at %s%s: %s", strings.Join(l.hubs, ", "), since, cause)
}
