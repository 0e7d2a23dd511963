// Package parts connects the parts of a spoke that keep it coherent with the hub.
package parts

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/budget"
	"github.com/spokefs/spokefs/fabric/spoke/internal/changes"
	"github.com/spokefs/spokefs/fabric/spoke/internal/commands"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/journaling"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locks"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locktable"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/observers"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/fabric/spoke/internal/orphans"
	"github.com/spokefs/spokefs/fabric/spoke/internal/quota"
	"github.com/spokefs/spokefs/fabric/spoke/internal/recovery"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
	"github.com/spokefs/spokefs/fabric/spoke/internal/session"
	"github.com/spokefs/spokefs/fabric/spoke/internal/upload"
	"github.com/spokefs/spokefs/fabric/spoke/internal/writeback"
	"github.com/spokefs/spokefs/storage/chunk"
)

// Config has the settings of the parts.
type Config struct {
	Namespace string
	Meta      meta.Config
	Uploads   upload.Config
	Writes    writeback.Config
	Content   content.Config
	Recovery  recovery.Config
}

// Deps are what the parts get from outside.
type Deps struct {
	Env     *env.Env
	Hasher  *chunk.Hasher
	Chunks  *cache.Store
	Journal *journal.Journal
	Connect session.Connect
	// Sending is the memory for the uploads of all namespaces, or nil.
	Sending *budget.Share
	// SyncCopy is spoke.Mirror.Sync, or nil.
	SyncCopy    func(context.Context) (enough bool, err error)
	MayPrefetch func() error
	// FailKeptOpens is as in spoke.Deps, and may be nil.
	FailKeptOpens func(fabric.Ino)
}

// Parts lists the parts. Each uses only those before it.
type Parts struct {
	Closed    *order.Tracker      // the files that each writer has closed
	Jobs      *jobs.Table         // the jobs that have changed something
	Held      *locktable.Current  // the session's locks
	Observers *observers.Set      // the kernels that cache names and pages
	Meta      *meta.Cache         // rights, names, and what is pending
	Journal   *journaling.Journal // the order of its records
	Hub       *remote.Client      // questions and commands
	Quota     *quota.Bytes        // reservations
	Orphans   *orphans.Releaser   // removed files
	Commands  *commands.Runner    // changes at the hub
	Content   *content.Store      // the bytes of files
	Uploads   *upload.Uploader    // their way to the hub
	Files     *writeback.Writer   // writes, flushes and parking
	Changes   *changes.Sender     // changes of names, in their order
	Locks     *locks.Manager
	Recovery  *recovery.Recoverer
	Sessions  *session.Keeper // the lease and recalls
}

// Assemble connects the parts, without any I/O.
func Assemble(cfg Config, d Deps) *Parts {
	e := d.Env
	if d.FailKeptOpens == nil {
		d.FailKeptOpens = func(fabric.Ino) {}
	}
	p := &Parts{Closed: &order.Tracker{}, Jobs: jobs.New(e), Held: locktable.NewCurrent(), Observers: &observers.Set{Log: e.Log}}
	p.Meta = meta.New(cfg.Meta, e, d.Hasher, p.Closed, p.Jobs, p.Held)
	p.Journal = journaling.New(e, d.Journal, p.Meta, d.SyncCopy)
	p.Hub = &remote.Client{
		Env: e, Meta: p.Meta, Journal: p.Journal, Chunks: d.Chunks, Locks: p.Held,
		Namespace: cfg.Namespace, Page: cfg.Meta.Page, MayPrefetch: d.MayPrefetch,
	}
	p.Quota = quota.New(e, p.Hub.Send, p.Meta.AwaitPublishes)
	p.Orphans = &orphans.Releaser{Env: e, Meta: p.Meta, Journal: p.Journal, Closed: p.Closed, Hub: p.Hub, Quota: p.Quota}
	p.Commands = &commands.Runner{Env: e, Meta: p.Meta, Journal: p.Journal, Observers: p.Observers, Hub: p.Hub, Orphans: p.Orphans}
	p.assembleUploads(cfg, d)
	p.Files = writeback.New(cfg.Writes, writeback.Deps{
		Env: e, Meta: p.Meta, Journal: p.Journal, Chunks: d.Chunks, Observers: p.Observers, Closed: p.Closed, Jobs: p.Jobs, Locks: p.Held,
		Content: p.Content, Uploads: p.Uploads, Hub: p.Hub, Quota: p.Quota, Orphans: p.Orphans, Commands: p.Commands,
		FailKeptOpens: d.FailKeptOpens,
	})
	p.Changes = changes.New(changes.Deps{
		Env: e, Meta: p.Meta, Journal: p.Journal, Closed: p.Closed, Jobs: p.Jobs, Locks: p.Held,
		Hub: p.Hub, Orphans: p.Orphans, Commands: p.Commands, Content: p.Content, Uploads: p.Uploads, Files: p.Files,
	}, cfg.Meta.Backlog > 0)
	p.Locks = locks.New(locks.Deps{Env: e, Meta: p.Meta, Locks: p.Held, Hub: p.Hub, Files: p.Files}, cfg.Meta.Shared)
	p.Recovery = recovery.New(cfg.Recovery, recovery.Deps{
		Env: e, Meta: p.Meta, Journal: p.Journal, Closed: p.Closed, Hasher: d.Hasher, Hub: p.Hub, Content: p.Content, Files: p.Files,
	})
	p.Sessions = session.New(session.Deps{
		Env: e, Meta: p.Meta, Chunks: d.Chunks, Observers: p.Observers, Hasher: d.Hasher,
		Hub: p.Hub, Quota: p.Quota, Files: p.Files, LockManager: p.Locks, Recovery: p.Recovery,
	}, d.Connect)
	return p
}

// assembleUploads makes Content and Uploads.
func (p *Parts) assembleUploads(cfg Config, d Deps) {
	e := d.Env
	link := upload.Link{Current: p.Hub.Current, RoundTrip: func() time.Duration { return p.Meta.Contact().RoundTrip }}
	cfg.Content.DensePays = link.IsLimit
	cfg.Content.DeltasPay = link.DeltasPay
	cfg.Content.Go = func(run func(context.Context)) { e.Go(func() { run(e.Ctx) }) }
	p.Content = content.New(cfg.Content, d.Hasher, d.Chunks, d.Journal)
	d.Chunks.SetBases(p.Content.TakeBase)
	p.Uploads = upload.New(cfg.Uploads, upload.Deps{Env: e, Content: p.Content, Hub: p.Hub, Link: link, Memory: d.Sending})
}
