package scale

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/internal/testenv"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(testenv.LongPackage(m))) }

// idleNode makes the calls of a spoke node whose clients are idle, over the same connections.
type idleNode struct {
	client *wire.Client
	conn   *wire.Conn
	info   namespace.Info
	ticket namespace.Ticket
	lease  rights.Lease
}

func connect(ctx context.Context, token identity.Token, name string) (n idleNode, err error) {
	id, err := wire.Join(ctx, wire.Config{}, token, name)
	if err != nil {
		return n, err
	}
	if n.client, err = wire.Dial(wire.Config{}, identity.RenewingTLS(func() *identity.Identity { return id }), token.Hub); err != nil {
		return n, err
	}
	if n.conn, n.info, n.ticket, n.lease, err = n.client.Connect(ctx, "main", namespace.Ticket{}); err == nil {
		n.conn.OpenLanes()
		_, _, err = n.conn.Acquire(ctx, []rights.Want{{Ino: fabric.RootIno, Right: rights.R}})
	}
	return n, err
}

// run renews the lease, asks for portals and peers, and listens for recalls until ctx ends.
func (n idleNode) run(ctx context.Context, i int, renewed func(time.Duration)) error {
	defer n.client.Close()
	all, calls := errgroup.WithContext(ctx)
	every := func(period time.Duration, call func() error) {
		all.Go(func() error {
			for {
				select {
				case <-time.After(period):
				case <-calls.Done():
					return nil
				}
				if err := call(); err != nil && ctx.Err() == nil {
					return err
				}
			}
		})
	}
	every(renewEvery, func() error {
		began := time.Now()
		_, err := n.conn.Renew(calls, 0, nil)
		renewed(time.Since(began))
		return err
	})
	every(2*time.Second, func() error { _, err := n.client.Site(calls); return err })
	every(30*time.Second, func() error {
		_, err := n.client.Introduce(calls, fmt.Sprintf("10.0.%d.%d:7072", i>>8, i&255))
		return err
	})
	for _, err := range n.conn.Events(calls) {
		if err != nil {
			break
		}
	}
	return all.Wait()
}

// renewEvery is how often a node renews the default lease.
const renewEvery = 5 * time.Second

// usage returns the CPU time and the resident memory of a process.
func usage(t *testing.T, pid int) (cpu time.Duration, resident int64) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	must(t, err)
	field := func(n int) int64 {
		value, err := strconv.ParseInt(strings.Fields(string(stat[strings.LastIndex(string(stat), ")"):]))[n-2], 10, 64)
		must(t, err)
		return value
	}
	return time.Duration(field(14)+field(15)) * 10 * time.Millisecond, field(24) * int64(os.Getpagesize())
}

// A hub process keeps the sessions of many nodes. SPOKEFS_NODES sets how many, and SPOKEFS_RENEWALS for how long.
func TestHubWithManyNodes(t *testing.T) {
	nodes, renewals := setting("SPOKEFS_NODES", 20), setting("SPOKEFS_RENEWALS", 1)
	w := harness.Open(t, harness.Spec{Lease: time.Minute}) // they renew as often as for the default
	text, err := w.Hub.Admin.Token(t.Context(), admin.Join{Spoke: "site", Grants: []system.Grant{{Namespace: "main"}}, TTL: time.Hour, Uses: nodes})
	must(t, err)
	token, err := identity.ParseToken(text)
	must(t, err)
	cpuAtStart, memoryAtStart := usage(t, w.Hub.PID())

	var mu sync.Mutex // guards waits
	var waits []time.Duration
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	running, ctx := errgroup.WithContext(ctx)
	var joining errgroup.Group
	joining.SetLimit(8)
	for i := range nodes {
		joining.Go(func() error {
			n, err := connect(ctx, token, fmt.Sprint("n", i))
			if err == nil {
				running.Go(func() error {
					return n.run(ctx, i, func(d time.Duration) { mu.Lock(); waits = append(waits, d); mu.Unlock() })
				})
			}
			return err
		})
	}
	must(t, joining.Wait())
	mu.Lock()
	waits = nil
	mu.Unlock()
	began := time.Now()
	cpuJoined, _ := usage(t, w.Hub.PID())
	var measured []time.Duration
	harness.Eventually(t, "the nodes have renewed", func() error {
		mu.Lock()
		defer mu.Unlock()
		if measured = slices.Clone(waits); len(waits) < nodes*renewals && ctx.Err() == nil {
			return fmt.Errorf("%d renewals", len(waits))
		}
		return nil
	})
	cpu, memory := usage(t, w.Hub.PID())
	took := time.Since(began)
	status, err := w.Hub.Admin.Status(t.Context())
	stop()
	must(t, running.Wait())
	must(t, err)
	if n := status.Namespaces[0]; len(n.Sessions) != nodes+1 || n.Hub.Expired > 0 { // with the hub's own spoke
		t.Errorf("the hub has %d sessions, and %d have expired", len(n.Sessions), n.Hub.Expired)
	}
	slices.Sort(measured)
	t.Logf("%d nodes joined in %v of the hub's CPU time; they take %.3f of a core and %d MiB; a renewal takes %v (p50) and %v (p99)",
		nodes, cpuJoined-cpuAtStart, (cpu-cpuJoined).Seconds()/took.Seconds(), (memory-memoryAtStart)>>20, measured[len(measured)/2], measured[len(measured)*99/100])
}
