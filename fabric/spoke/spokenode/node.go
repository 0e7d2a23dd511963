// Package spokenode runs one spoke node: its data directory, cache and journals, a spoke.Spoke for each namespace
// that it is granted, and the portals and S3 keys that it serves. [Remote] adds the connection to a hub: joining,
// certificate renewal and health. Front ends are not part of it; they serve [Node.Site].
package spokenode

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/accesslog"
	"github.com/spokefs/spokefs/fabric/budget"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/host/diskcache"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/spoke/site/sitecache"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode/internal/mirror"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/internal/percore"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/transfer"
)

// namespacesDir, in the data directory, has a directory for each namespace.
const namespacesDir = "namespaces"

// Node is a spoke node: a spoke.Spoke for each namespace that it is granted, and the portals that it serves.
type Node struct {
	cfg     config.Spoke
	deps    Deps
	dir     host.DataDir
	private disk.Dir // see Private
	slog    *slog.Logger
	// connector returns the connector for a namespace.
	connector func(namespace string) spoke.Connector

	Site *spoke.Site

	cache             *diskcache.Cache // shared by all namespaces
	journalLimit      *journal.Limit   // likewise
	sending, fetching *budget.Share    // likewise
	peers             *sitecache.Site  // nil unless the cache is shared with other nodes

	attaching sync.Mutex // serializes Attach and Close; it is held while waiting for the hub, and taken before mu

	mu       sync.Mutex // guards spokes and unopened
	spokes   map[string]*attached
	unopened map[string]time.Time

	// startSender, if not nil, returns the sender of a journal's copy, or nil.
	startSender func(namespace string, a *attached) (*mirror.Sender, error)

	changingHubs sync.Mutex // serializes changes of further
	further      atomic.Pointer[map[string]*furtherHub]

	keys      atomic.Pointer[map[string]system.Key] // by access key ID
	announced atomic.Pointer[system.Site]

	barred  atomic.Pointer[[]wire.PurgeOrder]
	purges  map[string]wire.PurgeReport // the last one of each namespace; mu guards it
	onPurge atomic.Pointer[func(Purge) error]
}

// attached is one namespace at this node.
type attached struct {
	spoke      *spoke.Spoke
	started    atomic.Pointer[spoke.Spoke] // spoke, for goroutines that run before it is set
	journal    *journal.Journal
	sender     *mirror.Sender      // may be nil
	accesses   *accesslog.Recorder // nil only while attaching
	dir        disk.Dir
	generation uint64 // as in system.Namespace
	granted    bool   // Node.mu guards it
	withdrawn  bool   // the hub has said that it is not granted; Node.mu guards it
}

// Deps are the dependencies of a Node.
type Deps struct {
	host.Host
	// Tune, if set, adjusts the settings of each namespace that the config file has no keys for.
	Tune func(*spoke.Config, *journal.Config)
	// FailKeptOpens is as in spoke.Deps.
	FailKeptOpens func(namespaceID uint64, ino fabric.Ino)
	// CountShared makes the cache count what deduplication saves readers. OpenRemote sets it.
	CountShared bool

	// OwnHub, if set, returns the pin of the node's own hub, which cannot be attached again. OpenRemote sets it.
	OwnHub func() [32]byte

	mayPrefetch    func() error               // set by OpenRemote
	downloadLimits func() (rate, bytes int64) // likewise
	diskKey        *[32]byte                  // likewise; nil unless the disk is encrypted
	within         *Node                      // for a further hub: the node whose cache and front ends it shares
	hubName        string                     // and its name there
}

// Open opens a node's data directory and cache. Serve or Attach then begins to serve namespaces.
func Open(cfg config.Spoke, connector func(namespace string) spoke.Connector, deps Deps) (*Node, error) {
	dir, err := deps.Claim(cfg.Data)
	if err != nil {
		return nil, fmt.Errorf("spoke: %w", err)
	}
	return openClaimed(cfg, dir, connector, deps)
}

// openClaimed is Open for a claimed directory, which it unlocks if it fails.
func openClaimed(cfg config.Spoke, dir host.DataDir, connector func(namespace string) spoke.Connector, deps Deps) (*Node, error) {
	s := &Node{
		cfg: cfg, deps: deps, dir: dir, private: withKey(dir.Dir, deps.diskKey, false), slog: deps.Log, connector: connector,
		spokes: map[string]*attached{}, purges: map[string]wire.PurgeReport{},
	}
	if in := deps.within; in != nil {
		s.cache, s.journalLimit, s.Site = in.cache, in.journalLimit, in.Site
		s.sending, s.fetching = in.sending, in.fetching
		return s, nil
	}
	shares := spokeShares(cfg, deps.Memory)
	s.sending, s.fetching = budget.NewShare(shares.Sending), budget.NewShare(shares.Fetching)
	s.cfg.Cache = diskcache.SpokeSize(cfg, deps.OpenDir)
	all, err := dir.Dir.Dir(namespacesDir)
	if err == nil { // on a full disk, this makes room
		s.cache, err = diskcache.OpenThrough(s.cfg.DiskCache(), shares.Chunks, all, deps.Host, func(dir disk.Dir) disk.Dir {
			return withKey(dir, deps.diskKey, true)
		})
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("spoke: %w", err), dir.Unlock())
	}
	s.journalLimit, s.Site = journal.NewLimit(cfg.JournalQuota()), spoke.NewSite()
	return s, nil
}

// Dir returns the node's data directory.
func (s *Node) Dir() disk.Dir { return s.dir.Dir }

// tickets stores a namespace's session ticket, after a line with the LockID of the data directory.
type tickets struct {
	dir    disk.Dir
	lockID string
}

// Load implements spoke.Tickets. It ignores a ticket saved under another LockID: the directory may be a copy, and the
// process with the original may still use that session.
func (t tickets) Load() (namespace.Ticket, error) {
	p, err := disk.ReadFile(t.dir, "ticket")
	lockID, ticket, _ := bytes.Cut(p, []byte("\n"))
	if err != nil || len(ticket) == 0 || string(lockID) != t.lockID {
		return namespace.Ticket{}, err
	}
	return namespace.DecodeTicket(ticket)
}

// Save implements spoke.Tickets.
func (t tickets) Save(ticket namespace.Ticket) error {
	return disk.WriteFile(t.dir, "ticket", namespace.AppendTicket([]byte(t.lockID+"\n"), &ticket))
}

// Attach connects to a namespace and replays the journal that an earlier process left. It waits for the hub until ctx
// ends.
func (s *Node) Attach(ctx context.Context, name string) error {
	return s.attach(ctx, name, 0, &sameNamespace{})
}

// attach takes an empty connector, in which the caller can see whether a session has opened.
func (s *Node) attach(ctx context.Context, name string, generation uint64, connector *sameNamespace) error {
	s.attaching.Lock()
	defer s.attaching.Unlock()
	if s.spokes[name] != nil { // writers hold both mutexes
		return nil
	}
	all, err := s.Private().Dir(namespacesDir)
	if err != nil {
		return err
	}
	dir, err := all.Dir(name)
	if err != nil {
		return err
	}
	if err := s.enterGeneration(name, dir, generation); err != nil {
		return err
	}
	journalDir, err := dir.Dir("journal")
	if err != nil {
		return err
	}
	seen, err := disk.ReadFile(dir, "history")
	if err != nil {
		return err
	}
	history, _ := strconv.ParseUint(string(seen), 16, 64) // none at the first start
	a := &attached{dir: dir, generation: generation}
	conf, journalConf := spokeConfig(s.cfg, s.deps.Memory), s.journalConfig()
	if s.deps.Tune != nil {
		s.deps.Tune(&conf, &journalConf)
	}
	if a.journal, err = journal.Open(journalConf, journalDir, name); err != nil {
		return err
	}
	var copies spoke.Mirror
	if s.startSender != nil {
		if a.sender, err = s.startSender(name, a); err != nil {
			return errors.Join(err, a.journal.Close())
		} else if a.sender != nil {
			copies = journalCopies{a.sender, s.cfg.Peer.CopyJournal}
		}
	}
	if a.accesses, err = s.startRecorder(name, dir); err != nil {
		return errors.Join(err, a.closeJournal(ctx))
	}
	connector.Connector = s.connector(name)
	a.spoke, err = spoke.New(ctx, conf, spoke.Deps{
		Connector: connector, Tickets: tickets{dir, s.dir.LockID}, Journal: a.journal, Mirror: copies, History: history,
		PrefetchState: hintFile{dir, "prefetch"}, Versions: hintFile{dir, "versions"}, AskRegistrar: s.registrarOf(connector),
		MayPrefetch: s.deps.mayPrefetch, Audit: a.accesses.Record,
		DownloadLimits: s.deps.downloadLimits, Sending: s.sending, Fetching: s.fetching,
		Offer: s.offerFor(connector), FailKeptOpens: s.deps.FailKeptOpens,
		ClusterVersion: func() uint32 { return s.Announced().Level },
		OpenCache: func(h *chunk.Hasher, blobs transfer.Blobs) (*cache.Store, error) {
			deps := cache.Deps{Blobs: blobs, Verify: h.Verify, Slog: s.slog, CountShared: s.deps.CountShared, CPUFull: s.deps.CPUFull}
			if s.peers != nil {
				deps.Site, deps.AppendTag = s.peers.Namespace(connector.id.Load()), h.AppendTag
			}
			return s.cache.Open(s.qualified(name), deps)
		},
		Boot: s.deps.Boot, Wall: s.deps.Wall, Slog: s.slog.With("namespace", name),
	})
	if err != nil {
		return errors.Join(fmt.Errorf("namespace %s: %w", name, err), a.closeJournal(ctx))
	}
	a.started.Store(a.spoke)
	s.mu.Lock()
	s.spokes[name] = a
	s.mu.Unlock()
	if now := a.spoke.Info().History; now != history {
		return disk.WriteFile(dir, "history", strconv.AppendUint(nil, now, 16))
	}
	return nil
}

// journalConfig configures the journal of one namespace.
func (s *Node) journalConfig() journal.Config {
	c := journal.Config{Quota: s.cfg.JournalQuota(), Shared: s.journalLimit, KeepFree: keepFreeOf(s.cfg), Fatal: s.fatal}.WithDefaults()
	// A journal's newest segment stays on disk after its records are published, so segments must be
	// small compared with the limit.
	c.Segment = min(c.Segment, max(c.Quota/16, 4<<20))
	c.StreamRate = savedPerCore * int64(percore.Cores())
	return c
}

// savedPerCore is about how many bytes of a large file a core uploads per second.
const savedPerCore = 200e6

// fatal ends the process after a failed fsync, since acknowledged writes may be gone. It does not panic, because a
// front end might recover from that.
func (s *Node) fatal(err error) {
	s.slog.Error("fatal journal error; check the disk, then start the spoke again", "dir", s.cfg.Data, "err", err)
	s.deps.Exit()
}

// Close publishes dirty data until ctx ends, and unlocks the data directory.
func (s *Node) Close(ctx context.Context) error { return s.closeWith(ctx, s.closeNamespaces) }

// closeWith leaves all hubs at once, so that an unreachable one does not use up the others' time.
func (s *Node) closeWith(ctx context.Context, leaveOwnHub func(context.Context) error) error {
	further := make(chan error, 1)
	go func() { further <- s.closeHubs(ctx) }()
	err := leaveOwnHub(ctx)
	err = errors.Join(err, <-further)
	if s.deps.within == nil {
		err = errors.Join(err, s.cache.Close())
	}
	return errors.Join(err, s.dir.Unlock())
}

func (a *attached) closeJournal(ctx context.Context) error {
	if a.accesses != nil {
		a.accesses.Close(ctx)
	}
	if a.sender != nil {
		a.sender.Close(ctx)
	}
	return a.journal.Close()
}

func (s *Node) closeNamespaces(ctx context.Context) error {
	s.attaching.Lock()
	defer s.attaching.Unlock()
	s.mu.Lock()
	all := s.spokes
	s.spokes = map[string]*attached{}
	s.mu.Unlock()
	var errs []error
	for name, a := range all {
		s.logUnpublished(name, a.spoke)
		if err := a.spoke.Retire(ctx); err != nil {
			errs = append(errs, fmt.Errorf("namespace %s: %w", name, err))
		}
		errs = append(errs, a.closeJournal(ctx))
	}
	return errors.Join(errs...)
}

func (s *Node) logUnpublished(namespace string, sp *spoke.Spoke) {
	if st := sp.Status(); st.Dirty > 0 {
		s.slog.Info("publishing before the stop; what does not finish stays in the journal for the next start",
			"namespace", namespace, "unpublished_files", st.Dirty, "journal_bytes", st.Journal)
	}
}

// hintFile keeps something that a spoke has learned in a namespace's directory.
type hintFile struct {
	dir  disk.Dir
	name string
}

func (f hintFile) Load() ([]byte, error) { return disk.ReadFile(f.dir, f.name) }

func (f hintFile) Save(p []byte) error { return disk.WriteFile(f.dir, f.name, p) }
