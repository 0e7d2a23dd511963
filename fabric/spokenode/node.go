package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strconv"
	"sync"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/disk"
)

// Spoke is a spoke node: a spoke.Spoke per namespace it is granted, and the portals it shows.
type Spoke struct {
	cfg    config.Spoke
	dir    disk.Dir
	unlock func() error
	place  string // of this process
	slog   *slog.Logger
	// connector joins this node to a namespace.
	connector func(namespace string) spoke.Connector

	Site *spoke.Site

	cache        *diskCache     // shared by all namespaces
	journalLimit *journal.Limit // likewise

	attaching sync.Mutex // serializes Attach and Close; it is held while waiting for the hub, and taken before mu

	mu     sync.Mutex // guards spokes
	spokes map[string]*attached
}

// attached is one namespace at this node.
type attached struct {
	spoke   *spoke.Spoke
	journal *journal.Journal
}

// OpenSpoke opens a spoke's data folder; Attach begins to serve namespaces.
func OpenSpoke(cfg config.Spoke, connector func(namespace string) spoke.Connector, log *slog.Logger) (*Spoke, error) {
	dir, unlock, err := claim(cfg.Data, log)
	if err != nil {
		return nil, fmt.Errorf("spoke: %w", err)
	}
	place, err := placeOf(cfg.Data)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("spoke: %w", err), unlock())
	}
	all, err := dir.Dir("namespaces")
	var shared *diskCache
	if err == nil {
		shared, err = openDiskCache(cfg.DiskCache(), all, log) // on a full disk, this makes room
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("spoke: %w", err), unlock())
	}
	return &Spoke{
		cache: shared, journalLimit: journal.NewLimit(journal.Config{Quota: cfg.Journal.Bytes}.WithDefaults().Quota),
		cfg: cfg, dir: dir, unlock: unlock, place: place, slog: log, connector: connector,
		Site: spoke.NewSite(), spokes: map[string]*attached{},
	}, nil
}

// tickets keeps a namespace's ticket in its folder, after a line that says where it was in use.
type tickets struct {
	dir   disk.Dir
	place string
}

// Load implements spoke.Tickets. A ticket of another place gives none: the folder may be a copy, and
// the process that has the original may live (A10).
func (t tickets) Load() (namespace.Ticket, error) {
	p, err := readFile(t.dir, "ticket")
	place, ticket, _ := bytes.Cut(p, []byte("\n"))
	if err != nil || len(ticket) == 0 || string(place) != t.place {
		return namespace.Ticket{}, err
	}
	return namespace.DecodeTicket(ticket)
}

// Save implements spoke.Tickets.
func (t tickets) Save(ticket namespace.Ticket) error {
	return writeFile(t.dir, "ticket", namespace.AppendTicket([]byte(t.place+"\n"), &ticket))
}

// Attach connects to a namespace and replays what an earlier process left. It waits for the hub
// until ctx ends.
func (s *Spoke) Attach(ctx context.Context, name string) error {
	s.attaching.Lock()
	defer s.attaching.Unlock()
	if s.spokes[name] != nil { // writers hold both mutexes
		return nil
	}
	all, err := s.dir.Dir("namespaces")
	if err != nil {
		return err
	}
	dir, err := all.Dir(name)
	if err != nil {
		return err
	}
	journalDir, err := dir.Dir("journal")
	if err != nil {
		return err
	}
	seen, err := readFile(dir, "history")
	if err != nil {
		return err
	}
	history, _ := strconv.ParseUint(string(seen), 16, 64) // none at the first start
	a := &attached{}
	if a.journal, err = journal.Open(s.journalConfig(), journalDir, name); err != nil {
		return err
	}
	conf := spoke.Config{Inodes: int(s.cfg.Memory.Bytes / (4 << 10)), PrefetchMode: s.cfg.Mode()}
	a.spoke, err = spoke.New(ctx, conf, spoke.Deps{
		Connector: s.connector(name), Tickets: tickets{dir, s.place}, Journal: a.journal, History: history,
		PrefetchState: prefetchState{dir},
		OpenCache: func(h *chunk.Hasher, blobs storage.Blobs) (*cache.Store, error) {
			return s.cache.Open(name, cache.Deps{Blobs: blobs, Verify: h.Verify, Slog: s.slog})
		},
		Boot: boot, Wall: wallClock, Slog: s.slog.With("namespace", name),
	})
	if err != nil {
		return errors.Join(fmt.Errorf("namespace %s: %w", name, err), a.journal.Close())
	}
	s.mu.Lock()
	s.spokes[name] = a
	s.mu.Unlock()
	if now := a.spoke.Info().History; now != history {
		return writeFile(dir, "history", strconv.AppendUint(nil, now, 16))
	}
	return nil
}

// journalConfig configures the journal of one namespace.
func (s *Spoke) journalConfig() journal.Config {
	c := journal.Config{Quota: s.cfg.Journal.Bytes, Shared: s.journalLimit, Fatal: s.fatal}.WithDefaults()
	// A journal's newest segment stays on disk after its records are published, so segments must be
	// small compared with the limit.
	c.Segment = min(c.Segment, max(c.Quota/16, 4<<20))
	return c
}

// fatal ends the process (A28). It does not panic, which a front end might recover from.
func (s *Spoke) fatal(err error) {
	s.slog.Error("the spoke cannot go on: check its disk, then start it again", "folder", s.cfg.Data, "err", err)
	os.Exit(1)
}

// Show makes the portals those that are given, of the namespaces that are attached.
func (s *Spoke) Show(portals []system.Portal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	keep := map[string]bool{}
	for _, p := range portals {
		if a := s.spokes[p.Namespace]; a != nil {
			s.Site.Set(p.Name, a.spoke, p.Path, p.Policy())
			keep[p.Name] = true
		}
	}
	for _, name := range s.Site.Names() {
		if !keep[name] {
			s.Site.Remove(name)
		}
	}
}

// Close publishes what is dirty, as long as ctx lasts, and gives the data folder back.
func (s *Spoke) Close(ctx context.Context) error {
	s.attaching.Lock()
	defer s.attaching.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	var errs []error
	for name, a := range s.spokes {
		if err := a.spoke.Close(ctx); err != nil {
			errs = append(errs, fmt.Errorf("namespace %s: %w", name, err))
		}
		errs = append(errs, a.journal.Close())
		delete(s.spokes, name)
	}
	return errors.Join(append(errs, s.cache.Close(), s.unlock())...)
}
