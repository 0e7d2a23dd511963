package sim

import (
	"context"
	"fmt"
	"iter"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
)

// complaints tracks the clients' calls that hang or keep failing.
type complaints struct {
	mu       sync.Mutex // guards what follows
	pending  map[*callKind]time.Time
	failures map[callKind]failureRun
}

// origin is a client at a process of its node.
type origin struct {
	client  *client
	process *process // nil while it waits for one
}

// callKind is a call that a client makes again and again. Its other calls may succeed meanwhile.
type callKind struct {
	origin
	name string
	ino  fabric.Ino
}

type failureRun struct {
	first, last time.Time
	count       int
	err         error
}

// begin notes that a call starts. end takes its outcome.
func (c origin) begin(name string, ino fabric.Ino) (end func(*error)) {
	cs, call := &c.client.w.complaints, &callKind{c, name, ino}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.pending == nil {
		cs.pending, cs.failures = map[*callKind]time.Time{}, map[callKind]failureRun{}
	}
	cs.pending[call] = time.Now()
	return func(err *error) {
		cs.end(call, *err)
		if *err != nil {
			c.client.w.checkError(c.process, c.client.lossBefore, name, *err)
		}
	}
}

func (cs *complaints) end(call *callKind, err error) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	delete(cs.pending, call)
	if c := code(err); c == fabric.OK || c == fabric.Exist || c == fabric.NotExist {
		delete(cs.failures, *call)
		return
	}
	run := cs.failures[*call]
	if run.count == 0 {
		run.first = time.Now()
	}
	run.last, run.err = time.Now(), err
	run.count++
	cs.failures[*call] = run
}

// olderThan describes the troubles that have lasted so long, by their clients' nodes.
func (cs *complaints) olderThan(age time.Duration) map[*node]string {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	old := map[*node]string{}
	for call, began := range cs.pending {
		if time.Since(began) > age {
			old[call.client.node] = fmt.Sprintf("a %s of client %d has hung for %v", call.name, call.client.number, time.Since(began))
		}
	}
	for call, run := range cs.failures {
		goesOn := run.count > 2 && time.Since(run.last) < 2*lookEvery // two failures may have two causes
		if goesOn && run.last.Sub(run.first) > age {
			old[call.client.node] = fmt.Sprintf("each %s of inode %#x by client %d has failed for %v (%v)",
				call.name, uint64(call.ino), call.client.number, time.Since(run.first), run.err)
		}
	}
	return old
}

// pendingAt returns what the meter of a process's front ends would.
func (cs *complaints) pendingAt(p *process) (all []admin.Waiting) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for call, began := range cs.pending {
		if call.process == p {
			all = append(all, admin.Waiting{Protocol: "sim", For: "this node to answer " + call.name, Count: 1, Longest: time.Since(began)})
		}
	}
	return all
}

// timedFS tells complaints of the calls that clients make.
type timedFS struct {
	fabric.FS
	origin origin
}

type timedFile struct {
	fabric.File
	origin origin
}

func (t timedFS) Open(ctx context.Context, ino fabric.Ino, m fabric.OpenMode) (_ fabric.File, err error) {
	defer t.origin.begin("open", ino)(&err)
	f, err := t.FS.Open(ctx, ino, m)
	if err != nil {
		return nil, err
	}
	return timedFile{f, t.origin}, nil
}

func (t timedFS) ReadDir(ctx context.Context, dir fabric.Ino, from fabric.Pos) iter.Seq2[fabric.Entry, error] {
	return func(yield func(fabric.Entry, error) bool) {
		var failed error
		defer t.origin.begin("list", dir)(&failed)
		for e, err := range t.FS.ReadDir(ctx, dir, from) {
			failed = err
			if !yield(e, err) {
				return
			}
		}
	}
}

func (t timedFS) Lookup(ctx context.Context, dir fabric.Ino, name string) (_ fabric.Attr, err error) {
	defer t.origin.begin("lookup", dir)(&err)
	return t.FS.Lookup(ctx, dir, name)
}

func (t timedFS) Stat(ctx context.Context, ino fabric.Ino) (_ fabric.Attr, err error) {
	defer t.origin.begin("stat", ino)(&err)
	return t.FS.Stat(ctx, ino)
}

func (t timedFS) SetAttr(ctx context.Context, ino fabric.Ino, set fabric.SetAttr) (_ fabric.Change, err error) {
	defer t.origin.begin("chmod", ino)(&err)
	return t.FS.SetAttr(ctx, ino, set)
}

func (t timedFS) Make(ctx context.Context, dir fabric.Ino, name string, s fabric.NodeSpec) (_ fabric.Attr, _ fabric.Change, err error) {
	defer t.origin.begin("create", dir)(&err)
	return t.FS.Make(ctx, dir, name, s)
}

func (t timedFS) Link(ctx context.Context, ino, dir fabric.Ino, name string) (_ fabric.Attr, _ fabric.Change, err error) {
	defer t.origin.begin("link", dir)(&err)
	return t.FS.Link(ctx, ino, dir, name)
}

func (t timedFS) Replace(
	ctx context.Context, ino, dir fabric.Ino, name string, c fabric.Cond,
) (_ fabric.Attr, _ fabric.Change, err error) {
	defer t.origin.begin("replace", dir)(&err)
	return t.FS.Replace(ctx, ino, dir, name, c)
}

func (t timedFS) Rename(
	ctx context.Context, from fabric.Ino, old string, to fabric.Ino, name string, m fabric.RenameMode,
) (_ fabric.Change, _ fabric.Change, err error) {
	defer t.origin.begin("rename", from)(&err)
	return t.FS.Rename(ctx, from, old, to, name, m)
}

func (t timedFS) Remove(
	ctx context.Context, dir fabric.Ino, name string, k fabric.RemoveKind, c fabric.Cond,
) (_ fabric.Change, err error) {
	defer t.origin.begin("remove", dir)(&err)
	return t.FS.Remove(ctx, dir, name, k, c)
}

func (t timedFS) Sync(ctx context.Context, ino fabric.Ino) (err error) {
	defer t.origin.begin("sync", ino)(&err)
	return t.FS.Sync(ctx, ino)
}

func (t timedFile) ReadAt(ctx context.Context, p []byte, off int64) (_ int, err error) {
	defer t.origin.begin("read", t.Ino())(&err)
	return t.File.ReadAt(ctx, p, off)
}

func (t timedFile) WriteAt(ctx context.Context, p []byte, off int64) (_ int, _ fabric.Change, err error) {
	defer t.origin.begin("write", t.Ino())(&err)
	return t.File.WriteAt(ctx, p, off)
}

func (t timedFile) Append(ctx context.Context, p []byte) (_ int64, _ fabric.Change, err error) {
	defer t.origin.begin("append", t.Ino())(&err)
	return t.File.Append(ctx, p)
}

func (t timedFile) Sync(ctx context.Context) (err error) {
	defer t.origin.begin("fsync", t.Ino())(&err)
	return t.File.Sync(ctx)
}

func (t timedFile) Close(ctx context.Context) (err error) {
	defer t.origin.begin("close", t.Ino())(&err)
	return t.File.Close(ctx)
}
