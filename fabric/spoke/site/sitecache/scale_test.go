package sitecache

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"
)

// lan carries memberlist's traffic without TLS, for which a thousand nodes would need as many cores, and counts it.
type lan struct {
	sites          sync.Map // by address
	packets, bytes atomic.Int64
}

type port struct {
	transport
	lan *lan
}

func (p port) reach(addr string) *Site {
	found, _ := p.lan.sites.Load(addr)
	if to, ok := found.(*Site); ok && to.ctx.Err() == nil && p.s.ctx.Err() == nil {
		return to
	}
	return nil
}

func (p port) WriteTo(packet []byte, addr string) (time.Time, error) {
	p.lan.packets.Add(1)
	p.lan.bytes.Add(int64(len(packet)))
	if to := p.reach(addr); to != nil {
		select {
		case to.packets <- &memberlist.Packet{Buf: slices.Clone(packet), From: net.TCPAddrFromAddrPort(p.s.cfg.Advertise), Timestamp: time.Now()}:
		default:
		}
	}
	return time.Now(), nil
}

func (p port) DialTimeout(addr string, _ time.Duration) (net.Conn, error) {
	to := p.reach(addr)
	if to == nil {
		return nil, syscall.ECONNREFUSED
	}
	near, far := net.Pipe()
	to.streams <- countedConn{far, &p.lan.bytes}
	return countedConn{near, &p.lan.bytes}, nil
}

type countedConn struct {
	net.Conn
	bytes *atomic.Int64
}

func (c countedConn) Write(p []byte) (int, error) {
	c.bytes.Add(int64(len(p)))
	return c.Conn.Write(p)
}

func (l *lan) add(t *testing.T, i int) *Site {
	s := newSite(Config{Name: fmt.Sprintf("n%08x", i), Advertise: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), 7072), Share: 1 << 40},
		Deps{Log: slog.New(slog.DiscardHandler)})
	s.ctx, s.stop = context.WithCancel(t.Context())
	config := s.gossipConfig()
	config.Transport = port{transport{s}, l}
	var err error
	s.list, err = memberlist.Create(config)
	must(t, err)
	t.Cleanup(func() { s.list.Shutdown() })
	l.sites.Store(s.Addr(), s)
	return s
}

// Nodes join within ten seconds, each through one that the hub has heard of lately. They then agree on the owners, also
// after one has died. SPOKEFS_NODES sets how many there are.
func TestMembershipOfALargeSite(t *testing.T) {
	nodes, _ := strconv.Atoi(os.Getenv("SPOKEFS_NODES"))
	nodes = cmp.Or(nodes, 40)
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Hour) }) // lets the last timers run
		var l lan
		var all []*Site
		phase := func(what string, until func() bool) {
			began, packets, bytes := time.Now(), l.packets.Load(), l.bytes.Load()
			for !until() {
				if time.Sleep(100 * time.Millisecond); time.Since(began) > 10*time.Minute {
					t.Fatalf("%s does not end", what)
				}
			}
			each := time.Since(began).Seconds() * float64(nodes)
			t.Logf("%s: %v; a node sends %.1f packets/s and %.0f bytes/s", what, time.Since(began), float64(l.packets.Load()-packets)/each, float64(l.bytes.Load()-bytes)/each)
		}
		agree := func() bool {
			if slices.ContainsFunc(all, func(s *Site) bool { return len(*s.peers.Load()) != len(all)-1 }) {
				return false
			}
			_, first, _ := all[0].View()
			return !slices.ContainsFunc(all, func(s *Site) bool { _, view, _ := s.View(); return view != first })
		}
		phase("joining", func() bool {
			for range min(max(nodes/100, 1), nodes-len(all)) {
				if all = append(all, l.add(t, len(all))); len(all) > 1 {
					must(t, all[len(all)-1].Join([]string{all[len(all)-2].Addr()}))
				}
			}
			return len(all) == nodes && agree()
		})
		for _, what := range []string{"the next minute", "the minute after"} {
			end := time.Now().Add(time.Minute)
			phase(what, func() bool { return time.Now().After(end) })
		}
		all[0].stop()
		all[0].list.Shutdown()
		all = all[1:]
		phase("noticing a dead node", agree)
	})
}
