package spokenode

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/spokefs/spokefs/cmd/spokefs/machine"
	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/system"
)

// leaderless is a namespace that never answers.
type leaderless struct{ asked *atomic.Bool }

func (l leaderless) Connect(ctx context.Context, _ namespace.Ticket) (spoke.Link, error) {
	l.asked.Store(true)
	<-ctx.Done()
	return spoke.Link{}, fabric.Canceled
}

func TestATroubledNamespaceKeepsNoKeyAlive(t *testing.T) {
	for _, trouble := range []string{"unreadable", "leaderless"} {
		t.Run(trouble, func(t *testing.T) {
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			dir, asked := t.TempDir(), new(atomic.Bool)
			cfg, err := config.Parse("test", fmt.Appendf(nil, "[spoke]\ndata = %q\ncache = '64MiB'\n", dir))
			must(err)
			deps := Deps{Host: machine.Host(slog.New(slog.DiscardHandler))}
			n, err := Open(*cfg.Spoke, func(string) spoke.Connector { return leaderless{asked} }, deps)
			must(err)
			defer n.Close(t.Context())
			must(os.WriteFile(filepath.Join(dir, namespacesDir, "unreadable"), nil, 0o600))
			must(n.Serve(t.Context(), system.Site{Keys: []system.Key{{Access: "leaver"}}}))

			var serving sync.WaitGroup
			defer serving.Wait()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			serving.Go(func() {
				n.ServeLatest(ctx, func(context.Context) (system.Site, error) {
					site := system.Site{Grants: []system.Grant{{Namespace: trouble}}}
					if trouble == "leaderless" && !asked.Load() { // the key goes while the node waits
						site.Keys = []system.Key{{Access: "leaver"}}
					}
					return site, nil
				})
			})
			harness.Eventually(t, "the key ends", func() error {
				if _, ok := n.Key("leaver"); ok {
					return errors.New("it works")
				}
				return nil
			})
		})
	}
}
