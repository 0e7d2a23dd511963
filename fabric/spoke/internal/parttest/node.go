// Package parttest lets a test call one part of a spoke directly. It connects the real parts to a real hub in memory, and
// injects faults into the journal's disk and the link.
package parttest

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/spoke/internal/changes"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/journaling"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locks"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locktable"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/observers"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/fabric/spoke/internal/quota"
	"github.com/spokefs/spokefs/fabric/spoke/internal/recovery"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
	"github.com/spokefs/spokefs/fabric/spoke/internal/session"
	"github.com/spokefs/spokefs/fabric/spoke/internal/writeback"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/disk"
)

// Node has the parts of one spoke. Only its renewals run by themselves: it flushes, sends deferred ops, answers recalls and
// replays its journal only when a test says so.
type Node struct {
	*remote.Client
	Files    *writeback.Writer
	Changes  *changes.Sender
	Recovery *recovery.Recoverer
	Sessions *session.Keeper
	Hub      *local.Hub

	JournalWrite Fault // comes before each write to the journal
	Command      Fault // comes before the hub gets a command
	Renewal      Fault // comes before the hub gets a renewal
	Reply        Fault // comes after the hub has applied a command

	t    *testing.T
	disk *disk.Mem
}

// Run calls test in a synctest bubble, with a new hub and a node that has a session.
func Run(t *testing.T, test func(*testing.T, *Node)) {
	synctest.Test(t, func(t *testing.T) {
		test(t, start(t, local.NewHub(t), disk.NewMem(), namespace.Ticket{}))
	})
}

func start(t *testing.T, hub *local.Hub, dir *disk.Mem, old namespace.Ticket) *Node {
	began := time.Now()
	e := env.New(func() fabric.Instant { return fabric.Instant(time.Since(began)) }, time.Now, slog.New(slog.DiscardHandler))
	e.ClusterVersion = hub.Version.Load
	n := &Node{Client: &remote.Client{Env: e}, Hub: hub, t: t, disk: dir}
	opened, err := n.connect(e.Ctx, old)
	for pause := time.Duration(0); fabric.CodeOf(err) == fabric.Unavailable && env.Backoff(e.Ctx, &pause); {
		opened, err = n.connect(e.Ctx, old) // the hub is still starting
	}
	n.Must(err)
	n.assemble(opened)
	n.Sessions.Start(opened)
	t.Cleanup(func() {
		n.Stop()
		n.Wait()
		n.Chunks.Close()
		n.Journal.Close()
	})
	return n
}

func (n *Node) connect(ctx context.Context, old namespace.Ticket) (session.Opened, error) {
	sent := n.Now()
	s, ticket, info, lease, err := n.Hub.Engine().Open(ctx, "east", false, old)
	if err != nil {
		return session.Opened{}, err
	}
	first := rights.Leased{Sent: sent, Lease: lease}
	return session.Opened{Hub: faultyHub{s, n}, Blobs: s.Blobs(), Info: info, Ticket: ticket, Lease: first}, nil
}

func (n *Node) assemble(o session.Opened) {
	cfg := spoke.Config{}.WithDefaults()
	hasher := chunk.New(o.Info.DigestKey)
	records, err := journal.Open(journal.Config{}, disk.Faulty(n.disk, n.diskFault), o.Info.Name)
	n.Must(err)
	n.Chunks, err = cache.Open(cache.Config{Capacity: 64 << 20},
		cache.Deps{Disk: disk.NewMem(), Blobs: o.Blobs, Verify: hasher.Verify, Slog: n.Log})
	n.Must(err)
	n.History.Store(o.Info.History)
	n.Namespace = o.Info.Name
	n.Page = cfg.Page
	n.Closed = &order.Tracker{}
	n.Jobs = jobs.New(n.Env)
	n.Locks = locktable.NewCurrent()
	n.Observers = &observers.Set{Log: n.Log}
	n.Meta = meta.New(meta.Config{
		Inodes: cfg.Inodes, Entries: cfg.Entries, Page: cfg.Page, Backlog: cfg.Backlog, UploadBatch: cfg.UploadBatch,
		Linger: cfg.Linger, Quiet: cfg.Quiet, Idle: cfg.Idle,
	}, n.Env, hasher, n.Closed, n.Jobs, n.Locks)
	n.Journal = journaling.New(n.Env, records, n.Meta, nil)
	reserved := quota.New(n.Env, n.Send, n.Meta.AwaitPublishes)
	n.Files = writeback.New(writeback.Config{
		Flushes: cfg.Flushes, UploadBatch: cfg.UploadBatch, UploadWindow: cfg.UploadWindow, Bundle: cfg.Bundle, Bundles: cfg.Bundles,
		Linger: cfg.Linger, Quiet: cfg.Quiet, FullWait: cfg.FullWait,
	}, n.Client, reserved, hasher, content.Config{Chunking: chunk.Params(o.Info.Chunking), Nodes: cfg.Nodes})
	n.FreeRemoved = n.Files.FreeRemoved
	n.Changes = changes.New(n.Files, true)
	n.Recovery = recovery.New(recovery.Config{Inodes: cfg.Inodes}, n.Files, hasher)
	n.Sessions = session.New(n.connect, hasher, n.Files, reserved, locks.New(n.Files, cfg.Shared), n.Recovery)
}
