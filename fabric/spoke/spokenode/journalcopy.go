package spokenode

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync/atomic"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/spoke/site/sitecache"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode/internal/mirror"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/transfer"
)

// This file copies a node's journals to another node of its site, and publishes the copies of nodes that are lost.

// copiesDir, in the data directory, has the copies of other nodes' journals.
const copiesDir = "journal-copies"

// standInSuffix names the part of the cache that is used while such a copy is published.
const standInSuffix = ".stand-in"

// journalCopies implements spoke.Mirror.
type journalCopies struct {
	sender   *mirror.Sender
	required bool
}

func (c journalCopies) Sync(ctx context.Context) (enough bool, err error) {
	copied, err := c.sender.Sync(ctx)
	return copied || !c.required, err
}

// newSender returns the sender of a namespace's journal, or nil if the node has never needed one.
func (r *Remote) newSender(name string, a *attached) (*mirror.Sender, error) {
	if !r.cfg.Peer.CopyJournal && !mirror.HasRecord(a.dir) {
		return nil, nil
	}
	return mirror.StartSender(mirror.SenderDeps{
		Journal: a.journal, Dir: a.dir, Receivers: r.receivers, Replace: r.cfg.Peer.CopyJournal, Log: r.slog.With("namespace", name),
		Fatal: r.fatal,
		Source: func() (mirror.Source, bool) {
			sp := a.started.Load()
			if sp == nil || !r.cfg.Peer.CopyJournal || !r.Site.DurableAt(sp) {
				return mirror.Source{}, false
			}
			return mirror.Source{Node: r.nodeName(), Namespace: name, ID: sp.Info().ID, History: sp.Info().History}, true
		},
		Dial: func(ctx context.Context, node string) (net.Conn, error) {
			return r.peers.Open(ctx, node, sitecache.ServiceJournal)
		},
		Permit: func(ctx context.Context, receiver string) error {
			return r.client.JournalCopy(ctx, wire.JournalCopy{
				Action: wire.CopyPermit, Node: r.nodeName(), Namespace: name, Keeper: receiver,
			})
		},
		Record: func(ctx context.Context, serial uint64, receiver string) error {
			return r.client.JournalCopy(ctx, wire.JournalCopy{
				Action: wire.CopyRecord, Node: r.nodeName(), Namespace: name, Serial: serial, Keeper: receiver,
			})
		},
	})
}

// reliesOnCopy reports whether another node has a copy of writes that are not published yet.
func (r *Remote) reliesOnCopy() bool {
	for name, sp := range r.ownNamespaces() {
		if sp.Status().Dirty > 0 && r.receiverOf(name) != "" {
			return true
		}
	}
	return false
}

func (r *Remote) nodeName() string { return r.cert.id.Load().Peer().Node }

// receivers returns the other nodes that hold a share of the cache, from the next one by name on. So each keeps about one
// node's copies.
func (r *Remote) receivers() (names []string) {
	members := r.peers.Members()
	self := slices.IndexFunc(members, func(m sitecache.Member) bool { return m.Name == r.nodeName() })
	for _, m := range slices.Concat(members[self+1:], members[:self]) {
		if m.Share > 0 {
			names = append(names, m.Name)
		}
	}
	return names
}

// startReceiver takes up the copies on disk, even if the node has left its site, and accepts new ones.
func (r *Remote) startReceiver() error {
	if _, err := r.Dir().Stat(copiesDir); err != nil && r.peers == nil {
		return nil
	}
	dir, err := r.Private().Dir(copiesDir)
	if err != nil {
		return err
	}
	r.receiver, err = mirror.StartReceiver(mirror.ReceiverDeps{
		Dir: dir, Limit: 4 * r.journalConfig().Quota, Publish: r.publishCopy, Log: r.slog,
		Accepts: func(s mirror.Source) bool { return r.grantedCache(s.ID) != nil },
	})
	if err == nil && r.peers != nil {
		r.peers.Handle(sitecache.ServiceJournal, r.receiver.Serve)
	}
	return err
}

// publishCopy replays the copy of a lost node's journal as that node would after a restart, and publishes all of it.
func (r *Remote) publishCopy(ctx context.Context, source mirror.Source, dir disk.Dir) error {
	named := wire.JournalCopy{Action: wire.CopyCheck, Node: source.Node,
		Namespace: source.Namespace, Serial: source.Serial, Keeper: r.nodeName()}
	if err := r.client.JournalCopy(ctx, named); err != nil {
		return err
	}
	r.standingIn.Lock() // they share a cache
	defer r.standingIn.Unlock()
	if err := r.replayCopy(ctx, source, named, dir); err != nil {
		return &fabric.Error{Op: "publish", Code: fabric.Unavailable, Err: err} // only the hub's word makes a copy old
	}
	named.Action = wire.CopyDone
	return r.client.JournalCopy(ctx, named)
}

func (r *Remote) replayCopy(ctx context.Context, source mirror.Source, named wire.JournalCopy, dir disk.Dir) error {
	j, err := journal.Open(journal.Config{Quota: 1 << 62}, dir, source.Namespace)
	if err != nil {
		return err
	}
	defer j.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	log := r.slog.With("namespace", source.Namespace, "for", source.Node)
	connector := &sameNamespace{Connector: &standIn{remote: r, copy: named, lost: cancel}}
	connector.id.Store(source.ID)
	sp, err := spoke.New(ctx, spokeConfig(r.cfg, r.deps.Memory), spoke.Deps{
		Connector: connector, Tickets: noTickets{}, Journal: j, History: source.History, Boot: r.deps.Boot, Wall: r.deps.Wall, Slog: log,
		Sending: r.sending,
		OpenCache: func(h *chunk.Hasher, blobs transfer.Blobs) (*cache.Store, error) {
			return r.cache.Open(r.qualified(source.Namespace)+standInSuffix, cache.Deps{Blobs: blobs, Verify: h.Verify, Slog: log})
		},
	})
	if err != nil {
		return err
	}
	if err := sp.Close(ctx); err != nil {
		return err
	}
	if live, _ := j.Live(); live > 0 {
		return errors.New("a part of the journal is not published yet")
	}
	return nil
}

// standIn opens one session in the name of a lost node. It implements spoke.Connector.
type standIn struct {
	remote *Remote
	copy   wire.JournalCopy
	lost   func() // ends the attempt, since the node may be back and have changed the files
	used   atomic.Bool
}

func (s *standIn) Connect(ctx context.Context, _ namespace.Ticket) (spoke.Link, error) {
	if s.used.Swap(true) {
		s.lost()
		return spoke.Link{}, fabric.Unavailable
	}
	conn, info, ticket, lease, err := s.remote.client.StandIn(ctx, s.copy)
	if err != nil {
		return spoke.Link{}, err
	}
	return spoke.Link{Hub: countedConn{conn, &s.remote.traffic}, Blobs: conn.Blobs(), Info: info, Ticket: ticket, Lease: lease}, nil
}

type noTickets struct{}

func (noTickets) Load() (namespace.Ticket, error) { return namespace.Ticket{}, nil }
func (noTickets) Save(namespace.Ticket) error     { return nil }
