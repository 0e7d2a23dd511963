package local

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/transfer"
)

// Spoke is a spoke joined to a Hub. It ends with the test.
type Spoke struct {
	*spoke.Spoke
	Site *spoke.Site // its portals are "main", and "read-only"

	hub        *Hub
	cfg        spoke.Config
	dir        disk.Dir
	connector  spoke.Connector
	journal    *journal.Journal
	tickets    tickets
	cacheBytes int64
}

// tickets keeps a ticket in memory; it implements spoke.Tickets.
type tickets struct {
	mu     sync.Mutex // guards what follows
	ticket namespace.Ticket
	fault  error
}

// FailTickets makes the saving of tickets fail with err; nil ends that.
func (s *Spoke) FailTickets(err error) {
	s.tickets.mu.Lock()
	defer s.tickets.mu.Unlock()
	s.tickets.fault = err
}

// Load implements spoke.Tickets.
func (t *tickets) Load() (namespace.Ticket, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.ticket, nil
}

// Save implements spoke.Tickets.
func (t *tickets) Save(ticket namespace.Ticket) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.fault == nil {
		t.ticket = ticket
	}
	return t.fault
}

// beside joins by pointer; it implements spoke.Connector.
type beside struct {
	hub  *Hub
	name string
}

// Connect implements spoke.Connector.
func (b beside) Connect(ctx context.Context, old namespace.Ticket) (spoke.Link, error) {
	s, ticket, info, lease, err := b.hub.engine.Open(ctx, b.name, false, old)
	if err != nil {
		return spoke.Link{}, err
	}
	return spoke.Link{Hub: s, Blobs: s.Blobs(), Info: info, Ticket: ticket, Lease: lease}, nil
}

// wired joins over the wire; it implements spoke.Connector.
type wired struct {
	dialer func() (*wire.Client, error)
	client *wire.Client
}

func (r *wired) dial() (err error) {
	r.client, err = r.dialer()
	return err
}

func (r *wired) cut() { r.client.Close() }

// Connect implements spoke.Connector.
func (r *wired) Connect(ctx context.Context, old namespace.Ticket) (spoke.Link, error) {
	conn, info, ticket, lease, err := r.client.Connect(ctx, "main", old)
	if err != nil {
		return spoke.Link{}, err
	}
	conn.OpenLanes()
	return spoke.Link{Hub: conn, Blobs: conn.Blobs(), Info: info, Ticket: ticket, Lease: lease}, nil
}

// Beside starts a spoke that calls the hub directly.
func (h *Hub) Beside(name string, cfg spoke.Config) *Spoke {
	h.t.Helper()
	return h.join(cfg, beside{h, name})
}

// Confined starts a spoke beside the hub that is granted one id, as user and as group.
func (h *Hub) Confined(name string, id uint32) *Spoke {
	h.t.Helper()
	ids := namespace.IDs{{First: id, Last: id}}
	l := namespace.Limits{UIDs: ids, GIDs: ids}
	h.must(h.engine.SetLimits(h.ctx, &namespace.SetLimits{Spoke: name, Limits: l}))
	s := h.Beside(name, spoke.Config{})
	s.Limit(l, false)
	return s
}

// Remote starts a spoke that reaches the hub by gRPC and TLS over the loopback.
func (h *Hub) Remote(name string, cfg spoke.Config) *Spoke {
	h.t.Helper()
	h.serve()
	token, err := identity.NewToken(h.addr, name, h.ca.Pin())
	h.must(err)
	id, err := wire.Join(h.ctx, wire.Config{}, token, "n1")
	h.must(err)
	r := &wired{dialer: func() (*wire.Client, error) { return wire.Dial(wire.Config{}, identity.ClientTLS(id), h.addr) }}
	h.must(r.dial())
	h.t.Cleanup(r.cut)
	return h.join(cfg, r)
}

// Volatile starts a spoke beside the hub whose power can be cut.
func (h *Hub) Volatile(name string, cfg spoke.Config) *Spoke {
	h.t.Helper()
	return h.On(disk.NewMem(), name, cfg)
}

// On starts a spoke beside the hub, with cache and journal in dir.
func (h *Hub) On(dir disk.Dir, name string, cfg spoke.Config) *Spoke {
	h.t.Helper()
	return h.joinOn(dir, cfg, beside{h, name})
}

// Cut cuts the power of a Volatile spoke and starts it anew. Of what was not synced each piece is there
// with a chance of keep percent. A Link that was severed is healed in between.
func (s *Spoke) Cut(r *rand.Rand, keep int) {
	s.hub.t.Helper()
	left := s.dir.(*disk.Mem).Crash(r, keep)
	now, cancel := context.WithCancel(context.Background())
	cancel()
	s.Close(now) // what it still publishes went out just before
	s.journal.Close()
	s.dir = left
	if l, ok := s.connector.(*Link); ok {
		l.Heal()
	}
	s.hub.must(s.start())
}

func (h *Hub) join(cfg spoke.Config, c spoke.Connector) *Spoke {
	h.t.Helper()
	dir, err := disk.OS(h.t.TempDir())
	h.must(err)
	return h.joinOn(dir, cfg, c)
}

func (h *Hub) joinOn(dir disk.Dir, cfg spoke.Config, c spoke.Connector) *Spoke {
	h.t.Helper()
	return h.startSpoke(&Spoke{hub: h, cfg: cfg, dir: dir, connector: c, cacheBytes: 64 << 20})
}

func (h *Hub) startSpoke(s *Spoke) *Spoke {
	h.t.Helper()
	h.must(s.start())
	h.t.Cleanup(func() {
		if err := s.stop(); err != nil {
			h.t.Error(err)
		}
	})
	return s
}

// Restart ends the spoke, as on an orderly stop, and starts it anew on the same disk. Files open
// there are dead after.
func (s *Spoke) Restart() {
	s.hub.t.Helper()
	s.hub.must(errors.Join(s.stop(), s.start()))
}

// Kill ends the spoke as kill -9 does, as far as hub and disk can tell; Start goes on from there.
func (s *Spoke) Kill() {
	s.hub.t.Helper()
	s.connector.(*wired).cut()
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	s.Close(ctx) // fails: it cannot tell the hub
	s.hub.must(s.journal.Close())
}

// Start starts a spoke that was killed on the same disk.
func (s *Spoke) Start() {
	s.hub.t.Helper()
	s.hub.must(s.connector.(*wired).dial())
	s.hub.must(s.start())
}

// LoseSession ends the session of a spoke made by Beside or Far, at the hub alone: as after a lease that
// ran out, the spoke finds out by itself.
func (s *Spoke) LoseSession() {
	s.hub.t.Helper()
	ticket, _ := s.tickets.Load()
	ctx := context.Background()
	c, ok := s.connector.(beside)
	if !ok {
		c = s.connector.(*Link).beside
	}
	next, _, _, _, err := s.hub.engine.Open(ctx, c.name, false, ticket)
	s.hub.must(err)
	s.hub.must(next.Close(ctx))
}

// Portal is the whole namespace.
func (s *Spoke) Portal(name string) fabric.Portal {
	s.hub.t.Helper()
	p, err := s.Site.Portal(name)
	s.hub.must(err)
	return p
}

// ownDisk is a directory whose disk consists of its free space alone. A journal leaves a tenth of its disk free, so it would
// otherwise behave differently on a machine whose disk is nearly full.
type ownDisk struct{ directory }

// directory lets ownDisk embed an interface that has a method of its own name.
type directory = disk.Dir

func (d ownDisk) Usage() (total, free int64, err error) {
	_, free, err = d.directory.Usage()
	return free, free, err
}

func (s *Spoke) start() error {
	sub := func(name string) disk.Dir {
		d, err := s.dir.Dir(name)
		s.hub.must(err)
		return d
	}
	var err error
	if s.journal, err = journal.Open(s.hub.Journal, ownDisk{sub("journal")}, "main"); err != nil {
		return err
	}
	log := slog.New(slog.DiscardHandler)
	s.Spoke, err = spoke.New(s.hub.ctx, s.cfg, spoke.Deps{
		Connector: s.connector, Tickets: &s.tickets, Journal: s.journal, Mirror: s.hub.Mirror,
		OpenCache: func(hs *chunk.Hasher, blobs transfer.Blobs) (*cache.Store, error) {
			return cache.Open(cache.Config{Capacity: s.cacheBytes},
				cache.Deps{Disk: sub("cache"), Blobs: blobs, Verify: hs.Verify, Slog: log})
		},
		Boot: s.hub.boot, Wall: time.Now, Slog: log,
	})
	if err != nil {
		return errors.Join(err, s.journal.Close())
	}
	s.Site = spoke.NewSite()
	s.Site.Set("main", s.Spoke, "/", fabric.Policy{})
	s.Site.Set("read-only", s.Spoke, "/", fabric.Policy{ReadOnly: true})
	return nil
}

func (s *Spoke) stop() error {
	return errors.Join(s.Close(context.Background()), s.journal.Close())
}

// Default is Beside with the default configuration, for tests that may not import package spoke.
func (h *Hub) Default(name string) *Spoke { return h.Beside(name, spoke.Config{}) }
