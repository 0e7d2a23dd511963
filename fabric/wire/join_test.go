package wire

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/internal/testenv"
)

func dialSilence(ctx context.Context, _ string) (net.Conn, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestAJoinOutlastsAStalledConnection(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	w := newWorld(t, Config{})
	var stalled atomic.Bool
	cfg := Config{Dialer: func(ctx context.Context, addr string) (net.Conn, error) {
		if !stalled.Swap(true) {
			return dialSilence(ctx, addr)
		}
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}}
	if _, err := Join(t.Context(), cfg, w.hub.token, "n2"); err != nil {
		t.Error(err)
	}
}

func TestAJoinSaysWhyItCannotConnect(t *testing.T) {
	for cause, c := range map[string]struct {
		dial  func(context.Context, string) (net.Conn, error)
		takes time.Duration
	}{
		"deadline exceeded":  {dialSilence, joinAttempts * connectTime},
		"connection refused": {func(context.Context, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			_, _, err := JoinHub(t.Context(), Config{Dialer: c.dial}, identity.Token{Hub: "127.0.0.1:1"}, nil)
			if took := time.Since(began); !errors.Is(err, fabric.Unavailable) || !strings.Contains(err.Error(), cause) || took != c.takes {
				t.Errorf("%s: after %v: %v", cause, took, err)
			}
		})
	}
}
