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
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/parts"
	"github.com/spokefs/spokefs/fabric/spoke/internal/recovery"
	"github.com/spokefs/spokefs/fabric/spoke/internal/session"
	"github.com/spokefs/spokefs/fabric/spoke/internal/upload"
	"github.com/spokefs/spokefs/fabric/spoke/internal/writeback"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/disk"
)

// Node has the parts of one spoke. Only its renewals run by themselves: it flushes, sends deferred ops, answers recalls and
// replays its journal only when a test says so.
type Node struct {
	*env.Env
	*parts.Parts
	Server *local.Hub

	JournalWrite Fault // comes before each write to the journal
	Command      Fault // comes before the hub gets a command
	Renewal      Fault // comes before the hub gets a renewal
	Reply        Fault // comes after the hub has applied a command

	t      *testing.T
	disk   *disk.Mem
	chunks *cache.Store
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
	n := &Node{Env: e, Server: hub, t: t, disk: dir}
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
		n.chunks.Close()
		n.Journal.Close()
	})
	return n
}

func (n *Node) connect(ctx context.Context, old namespace.Ticket) (session.Opened, error) {
	sent := n.Now()
	s, ticket, info, lease, err := n.Server.Engine().Open(ctx, "east", false, old)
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
	n.chunks, err = cache.Open(cache.Config{Capacity: 64 << 20},
		cache.Deps{Disk: disk.NewMem(), Blobs: o.Blobs, Verify: hasher.Verify, Slog: n.Log})
	n.Must(err)
	n.History.Store(o.Info.History)
	n.Parts = parts.Assemble(parts.Config{
		Namespace: o.Info.Name,
		Meta: meta.Config{
			Inodes: cfg.Inodes, Entries: cfg.Entries, Page: cfg.Page, Backlog: cfg.Backlog, UploadBatch: cfg.UploadBatch,
			Linger: cfg.Linger, Quiet: cfg.Quiet, Idle: cfg.Idle, Shared: cfg.Shared,
		},
		Uploads: upload.Config{
			Batch: cfg.UploadBatch, Window: cfg.UploadWindow, Bundle: cfg.Bundle, Bundles: cfg.Bundles,
			Quiet: cfg.Quiet, Flushes: cfg.Flushes,
		},
		Writes:   writeback.Config{Linger: cfg.Linger, FullWait: cfg.FullWait},
		Content:  content.Config{Chunking: chunk.Params(o.Info.Chunking), Nodes: cfg.Nodes},
		Recovery: recovery.Config{Inodes: cfg.Inodes},
	}, parts.Deps{Env: n.Env, Hasher: hasher, Chunks: n.chunks, Journal: records, Connect: n.connect})
}
