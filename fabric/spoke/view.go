package spoke

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// view is one caller's fabric.FS. Its methods copy the names that they are given, because a command may outlive its
// call and names end up in the cache, while callers may reuse their buffers.
type view struct {
	p   *portal
	s   *Spoke
	who fabric.Cred
	// permit is the caller's Cred.Permit, or nil.
	permit func(*fabric.Policy) bool
}

// Root implements fabric.FS.
func (v *view) Root() fabric.Ino { return v.p.root }

// StatFS implements fabric.FS.
func (v *view) StatFS(ctx context.Context) (fabric.Usage, error) {
	return v.StatFSAt(ctx, v.p.root)
}

// StatFSAt implements fabric.DirStatFS.
func (v *view) StatFSAt(ctx context.Context, ino fabric.Ino) (fabric.Usage, error) {
	if err := v.checkPermitted(); err != nil {
		return fabric.Usage{}, err
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	return v.s.parts.Hub.Usage(ctx, ino.Live())
}

// Stat implements fabric.FS.
func (v *view) Stat(ctx context.Context, ino fabric.Ino) (fabric.Attr, error) {
	if err := v.checkPermitted(); err != nil {
		return fabric.Attr{}, err
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	return v.resolver().Stat(ctx, ino)
}

// Access implements fabric.FS.
func (v *view) Access(ctx context.Context, ino fabric.Ino, want fabric.Perm) (fabric.Perm, error) {
	if err := v.checkPermitted(); err != nil {
		return 0, err
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	a, err := v.resolver().Stat(ctx, ino)
	if err != nil {
		return 0, err
	}
	if v.checkWritable(ino) != nil {
		want &^= fabric.PermWrite
	}
	return v.may(ctx, &a, want)
}

// ReadLink implements fabric.FS.
func (v *view) ReadLink(ctx context.Context, ino fabric.Ino) (string, error) {
	if err := v.checkPermitted(); err != nil {
		return "", err
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	st, err := v.resolver().LoadInode(ctx, ino, false)
	if err == nil && st.Type != fabric.TypeSymlink {
		err = fabric.Invalid
	}
	return st.Target, err
}

// durableAtSpoke reports whether the journal is durable enough for the caller.
func (v *view) durableAtSpoke() bool {
	return v.p.policy.DurableAtSpoke && v.who.Commit != fabric.CommitHub
}

func (v *view) writer() order.Writer {
	return order.Writer{Portal: v.p.name, UID: v.who.UID, Commit: v.who.Commit}
}

// job returns the job that makes a call, or nil if that is unknown.
func (v *view) job(ctx context.Context) *jobs.Job {
	return v.s.parts.Jobs.Of(caller.JobOf(ctx), v.writer())
}

func (v *view) caller(ctx context.Context) meta.Caller { return v.callerIn(v.job(ctx)) }

func (v *view) callerIn(job *jobs.Job) meta.Caller {
	return meta.Caller{Who: &v.who, Writer: v.writer(), Job: job, DurableAtSpoke: v.durableAtSpoke(), Hold: v.p.policy.HoldMax}
}

// NeedsOpens reports whether something would be lost if a kernel opened this portal's files without asking. It may read
// a whole catalogue, and is true while there is none.
//
// An open sets the read-ahead of a large file. It tells the prefetch cache of reads that hit the page cache, which matters
// if the files do not all stay in the node's cache. It also ignores groups that the access grant does not cover.
func (v *view) NeedsOpens(ctx context.Context) bool {
	t := v.p.snapshot
	return t == nil || len(v.s.access.Load().GIDs) > 0 || !t.Small(ctx, minSparse, v.s.cache.Stats().Limit/2)
}
