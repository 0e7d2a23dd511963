package metrics

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"testing"

	"github.com/spokefs/spokefs/internal/testenv"
)

type buggyNode struct{}

func (buggyNode) Snapshot(context.Context) (*Snapshot, error) { return nil, testenv.Panic() }

func TestAPanicStopsTheProcess(t *testing.T) {
	for _, page := range []string{"metrics", "readyz"} {
		t.Run(page, func(t *testing.T) {
			testenv.Crashes(t, func() {
				l, err := net.Listen("tcp", "127.0.0.1:0")
				if err != nil {
					t.Fatal(err)
				}
				go Serve(t.Context(), l, Handler(buggyNode{}, slog.Default()))
				http.Get("http://" + l.Addr().String() + "/" + page)
			})
		})
	}
}
