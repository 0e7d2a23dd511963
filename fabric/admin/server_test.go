package admin_test

import (
	"context"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
)

func TestNoCallWaitsForItsTurnInATunnel(t *testing.T) {
	const calls = 600 // more than one copy of a tree makes
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var arrived atomic.Int64
	var running sync.WaitGroup
	running.Go(func() {
		admin.ServeHandler(ctx, l, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			if arrived.Add(1) == calls {
				cancel()
			}
			<-ctx.Done()
		}))
	})
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	tunnel, err := transport.NewClientConn(ctx, "http", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer tunnel.Close()
	for range calls {
		running.Go(func() { admin.NewClient(tunnel).MakeDir(ctx, "p", "/dir") })
	}
	if running.Wait(); arrived.Load() < calls {
		t.Errorf("only %d of %d calls ran at once", arrived.Load(), calls)
	}
}
