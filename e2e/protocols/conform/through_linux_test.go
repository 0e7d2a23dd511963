package conform

import (
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"sync"
	"testing"

	"github.com/spokefs/spokefs/fabric"
)

// cannot is a client's answer to a call that its protocol has no words for; it has changed nothing.
type cannot string

func (c cannot) Error() string { return string(c) }

// client is a protocol's client in the shape of a file system.
type client interface {
	// As gives a caller's view, of which only the verbs that the client declares are called.
	As(who fabric.Cred) fabric.FS
	// reaches says whether the client has a way to name an inode.
	reaches(ino fabric.Ino) bool
}

// through is a portal whose calls go through a client of it. No protocol can say all of fabric.FS: the rest
// goes to the portal itself, as if by another front end of the node, which also supplies the fields that no
// client is shown, such as iver. The test's log says how many calls went which way, and why.
type through struct {
	fabric.Portal
	client client

	mu     sync.Mutex     // guards both
	said   map[string]int // by verb; it has those that the client declares
	unsaid map[cannot]int
}

// newThrough fails the test at its end if one of the verbs never succeeded through the client.
func newThrough(t *testing.T, p fabric.Portal, c client, verbs ...string) *through {
	th := &through{Portal: p, client: c, said: map[string]int{}, unsaid: map[cannot]int{}}
	for _, verb := range verbs {
		th.said[verb] = 0
	}
	t.Cleanup(func() {
		t.Log("done through the client:", th.said)
		for _, why := range slices.Sorted(maps.Keys(th.unsaid)) {
			t.Logf("%d calls past the client: %s", th.unsaid[why], why)
		}
		for verb, n := range th.said {
			if n == 0 {
				t.Errorf("no %s went through the client", verb)
			}
		}
	})
	return th
}

// say makes a call about inodes with the client, or directly if the client cannot.
func say[T any](th *through, verb string, client, direct T, inos []fabric.Ino, call func(T) error) error {
	th.mu.Lock()
	_, declared := th.said[verb]
	th.mu.Unlock()
	var err error
	switch {
	case !declared:
		err = cannot("the protocol has no " + verb)
	case any(client) == nil || slices.ContainsFunc(inos, func(i fabric.Ino) bool { return !th.client.reaches(i) }):
		err = cannot("it has no name for the inode")
	default:
		err = call(client)
	}
	why, unsaid := errors.AsType[cannot](err)
	th.mu.Lock()
	if unsaid {
		th.unsaid[why]++
	} else if err == nil {
		th.said[verb]++
	}
	th.mu.Unlock()
	if unsaid {
		return call(direct)
	}
	return err
}

// As implements fabric.Portal. Who is an observer of the node is no client.
func (th *through) As(who fabric.Cred) fabric.FS {
	if who.From != 0 {
		return th.Portal.As(who)
	}
	return &throughFS{FS: th.Portal.As(who), th: th, client: th.client.As(who)}
}

// truth is what the portal itself says of an inode; nothing if it is gone.
func truth(p fabric.Portal, ino fabric.Ino) fabric.Attr {
	a, _ := p.As(fabric.Root()).Stat(context.Background(), ino)
	return a
}

// whole adds to attributes what clients are not shown.
func (th *through) whole(a fabric.Attr) fabric.Attr {
	if a.Type != fabric.TypeNone && a.Iver == 0 {
		t := truth(th.Portal, a.Ino)
		a.Iver, a.Btime, a.Parent, a.Tree, a.Used = t.Iver, t.Btime, t.Parent, t.Tree, t.Used
	}
	return a
}

// changing is called before a change of an inode. What it gives completes the Change that a client was told.
func (th *through) changing(ino fabric.Ino, ch *fabric.Change) (complete func()) {
	before := truth(th.Portal, ino)
	return func() {
		if ch.Before == (fabric.Version{}) {
			ch.Before = before.Version()
		}
		if ch.After.Ino == 0 {
			ch.After = truth(th.Portal, ino)
		}
		ch.Before.Iver, ch.After = before.Iver, th.whole(ch.After)
	}
}

type throughFS struct {
	fabric.FS
	th     *through
	client fabric.FS
}

func (v *throughFS) say(verb string, call func(fabric.FS) error, inos ...fabric.Ino) error {
	return say(v.th, verb, v.client, v.FS, inos, call)
}

func (v *throughFS) StatFS(ctx context.Context) (u fabric.Usage, err error) {
	err = v.say("statfs", func(fs fabric.FS) error { u, err = fs.StatFS(ctx); return err })
	return u, err
}

func (v *throughFS) Lookup(ctx context.Context, dir fabric.Ino, name string) (a fabric.Attr, err error) {
	err = v.say("lookup", func(fs fabric.FS) error { a, err = fs.Lookup(ctx, dir, name); return err }, dir)
	return v.th.whole(a), err
}

func (v *throughFS) Walk(ctx context.Context, dir fabric.Ino, path []string) (out []fabric.Attr, err error) {
	if slices.Contains(path, "..") {
		return v.FS.Walk(ctx, dir, path)
	}
	for _, name := range path {
		a, err := v.Lookup(ctx, dir, name)
		if err != nil {
			return out, err
		}
		out, dir = append(out, a), a.Ino
	}
	return out, nil
}

func (v *throughFS) Stat(ctx context.Context, ino fabric.Ino) (a fabric.Attr, err error) {
	err = v.say("stat", func(fs fabric.FS) error { a, err = fs.Stat(ctx, ino); return err }, ino)
	return v.th.whole(a), err
}

func (v *throughFS) Access(ctx context.Context, ino fabric.Ino, want fabric.Perm) (got fabric.Perm, err error) {
	err = v.say("access", func(fs fabric.FS) error { got, err = fs.Access(ctx, ino, want); return err }, ino)
	return got, err
}

func (v *throughFS) SetAttr(ctx context.Context, ino fabric.Ino, set fabric.SetAttr) (ch fabric.Change, err error) {
	defer v.th.changing(ino, &ch)()
	err = v.say("setattr", func(fs fabric.FS) error { ch, err = fs.SetAttr(ctx, ino, set); return err }, ino)
	return ch, err
}

func (v *throughFS) Make(ctx context.Context, dir fabric.Ino, name string, spec fabric.NodeSpec) (a fabric.Attr, ch fabric.Change, err error) {
	defer v.th.changing(dir, &ch)()
	err = v.say("make", func(fs fabric.FS) error { a, ch, err = fs.Make(ctx, dir, name, spec); return err }, dir)
	return v.th.whole(a), ch, err
}

func (v *throughFS) Link(ctx context.Context, ino, dir fabric.Ino, name string) (a fabric.Attr, ch fabric.Change, err error) {
	defer v.th.changing(dir, &ch)()
	err = v.say("link", func(fs fabric.FS) error { a, ch, err = fs.Link(ctx, ino, dir, name); return err }, ino, dir)
	return v.th.whole(a), ch, err
}

func (v *throughFS) Rename(ctx context.Context, from fabric.Ino, old string, to fabric.Ino, name string, m fabric.RenameMode) (src, dst fabric.Change, err error) {
	defer v.th.changing(from, &src)()
	defer v.th.changing(to, &dst)()
	err = v.say("rename", func(fs fabric.FS) error { src, dst, err = fs.Rename(ctx, from, old, to, name, m); return err }, from, to)
	return src, dst, err
}

func (v *throughFS) Remove(ctx context.Context, dir fabric.Ino, name string, k fabric.RemoveKind, cond fabric.Cond) (ch fabric.Change, err error) {
	defer v.th.changing(dir, &ch)()
	verb := "remove"
	if cond != (fabric.Cond{}) {
		verb = "remove by iver"
	}
	err = v.say(verb, func(fs fabric.FS) error { ch, err = fs.Remove(ctx, dir, name, k, cond); return err }, dir)
	return ch, err
}

func (v *throughFS) ReadDir(ctx context.Context, dir fabric.Ino, from fabric.Pos) iter.Seq2[fabric.Entry, error] {
	var list []fabric.Entry
	err := v.say("readdir", func(fs fabric.FS) error {
		for e, err := range fs.ReadDir(ctx, dir, from) {
			if err != nil {
				return err
			}
			e.Attr = v.th.whole(e.Attr)
			list = append(list, e)
		}
		return nil
	}, dir)
	return listing(list, err)
}

// listing yields entries, and then the error if there is one.
func listing(list []fabric.Entry, err error) iter.Seq2[fabric.Entry, error] {
	return func(yield func(fabric.Entry, error) bool) {
		for _, e := range list {
			if !yield(e, nil) {
				return
			}
		}
		if err != nil {
			yield(fabric.Entry{}, err)
		}
	}
}

func (v *throughFS) ReadLink(ctx context.Context, ino fabric.Ino) (target string, err error) {
	err = v.say("readlink", func(fs fabric.FS) error { target, err = fs.ReadLink(ctx, ino); return err }, ino)
	return target, err
}

func (v *throughFS) Xattr(ctx context.Context, ino fabric.Ino, name string, p []byte) (n int, err error) {
	err = v.say("xattr", func(fs fabric.FS) error { n, err = fs.Xattr(ctx, ino, name, p); return err }, ino)
	return n, err
}

func (v *throughFS) ListXattr(ctx context.Context, ino fabric.Ino) (names []string, err error) {
	err = v.say("xattr", func(fs fabric.FS) error { names, err = fs.ListXattr(ctx, ino); return err }, ino)
	return names, err
}

func (v *throughFS) SetXattr(ctx context.Context, ino fabric.Ino, name string, value []byte, m fabric.XattrMode) error {
	return v.say("xattr", func(fs fabric.FS) error { return fs.SetXattr(ctx, ino, name, value, m) }, ino)
}

func (v *throughFS) RemoveXattr(ctx context.Context, ino fabric.Ino, name string) error {
	return v.say("xattr", func(fs fabric.FS) error { return fs.RemoveXattr(ctx, ino, name) }, ino)
}

// Open opens the file both ways, for what the client cannot do with it.
func (v *throughFS) Open(ctx context.Context, ino fabric.Ino, m fabric.OpenMode) (fabric.File, error) {
	if m&^(fabric.OpenRead|fabric.OpenWrite) != 0 {
		return v.FS.Open(ctx, ino, m)
	}
	f := &throughFile{th: v.th}
	err := v.say("open", func(fs fabric.FS) (err error) {
		if fs == v.client {
			f.client, err = fs.Open(ctx, ino, m)
		}
		return err
	}, ino)
	if err != nil {
		return nil, err
	}
	if f.File, err = v.FS.Open(ctx, ino, m); err != nil && f.client != nil {
		return nil, errors.Join(errors.New("the client opened what the portal refuses"), f.client.Close(ctx))
	}
	return f, err
}

type throughFile struct {
	fabric.File
	th     *through
	client fabric.File // nil: it has not opened it
}

func (f *throughFile) say(verb string, call func(fabric.File) error) error {
	return say(f.th, verb, f.client, f.File, []fabric.Ino{f.Ino()}, call)
}

func (f *throughFile) Stat(ctx context.Context) (a fabric.Attr, err error) {
	err = f.say("fstat", func(f fabric.File) error { a, err = f.Stat(ctx); return err })
	return f.th.whole(a), err
}

func (f *throughFile) ReadAt(ctx context.Context, p []byte, off int64) (n int, err error) {
	err = f.say("read", func(f fabric.File) error { n, err = f.ReadAt(ctx, p, off); return err })
	return n, err
}

func (f *throughFile) WriteAt(ctx context.Context, p []byte, off int64) (n int, ch fabric.Change, err error) {
	defer f.th.changing(f.Ino(), &ch)()
	err = f.say("write", func(f fabric.File) error { n, ch, err = f.WriteAt(ctx, p, off); return err })
	return n, ch, err
}

func (f *throughFile) Append(ctx context.Context, p []byte) (off int64, ch fabric.Change, err error) {
	defer f.th.changing(f.Ino(), &ch)()
	err = f.say("append", func(f fabric.File) error { off, ch, err = f.Append(ctx, p); return err })
	return off, ch, err
}

func (f *throughFile) Punch(ctx context.Context, off, n int64) (ch fabric.Change, err error) {
	defer f.th.changing(f.Ino(), &ch)()
	err = f.say("punch", func(f fabric.File) error { ch, err = f.Punch(ctx, off, n); return err })
	return ch, err
}

func (f *throughFile) NextData(ctx context.Context, off int64) (start, end int64, err error) {
	err = f.say("seek", func(f fabric.File) error { start, end, err = f.NextData(ctx, off); return err })
	return start, end, err
}

func (f *throughFile) Sync(ctx context.Context) error {
	return f.say("sync", func(f fabric.File) error { return f.Sync(ctx) })
}

func (f *throughFile) Close(ctx context.Context) error {
	if err := f.File.Close(ctx); err != nil || f.client == nil {
		return err
	}
	return f.client.Close(ctx)
}
