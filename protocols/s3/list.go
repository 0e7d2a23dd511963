package s3

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/s3response"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/s3/internal/policy"
)

// listing holds the parameters of a list request.
type listing struct {
	prefix    string
	delimiter string
	after     string // keys and prefixes greater than this
	max       int
}

// item is one key.
type item struct {
	key  string
	attr fabric.Attr
}

// page is the result of a listing: at most listing.max distinct keys and prefixes, in byte order.
type page struct {
	objects  []item
	prefixes []string
	last     string // the greatest key or prefix in the page
	more     bool
}

// errPageFull ends a walk.
var errPageFull = errors.New("page full")

// walker walks a bucket in the byte order of its keys, which is not that of its names: the
// directory "a" stands where "a/" does, after the file "a-b".
type walker struct {
	v     *view
	l     listing
	page  page
	ahead *readAhead
}

func (v *view) list(ctx context.Context, l listing) (page, error) {
	return v.listFrom(ctx, l, v.Root(), "")
}

// listFrom lists the keys below a directory whose own key is base, as far as the caller's key may see them.
func (v *view) listFrom(ctx context.Context, l listing, dir fabric.Ino, base string) (page, error) {
	l, rollup := l.within(v.key.Prefix)
	w := &walker{v: v, l: l, ahead: newReadAhead(v, l)}
	if l.max <= 0 {
		return w.page, nil
	}
	walking, stop := context.WithCancel(ctx)
	err := w.dir(walking, dir, base)
	stop()
	w.ahead.running.Wait()
	if err != nil && !errors.Is(err, errPageFull) {
		return w.page, failed(ctx, err)
	}
	if rollup != "" && w.page.last != "" {
		return page{prefixes: []string{rollup}, last: rollup}, nil
	}
	return w.page, nil
}

// within narrows a listing to the prefix of the caller's key. If the delimiter comes before the
// prefix ends, the whole result is the common prefix rollup, provided that the narrowed listing has anything.
func (l listing) within(prefix string) (narrowed listing, rollup string) {
	rest, above := strings.CutPrefix(prefix, l.prefix)
	if live, _, _ := liveKey(l.prefix); strings.HasPrefix(live, prefix) {
		return l, ""
	} else if !above {
		return listing{}, ""
	}
	head, _, found := strings.Cut(rest, l.delimiter)
	if !found || l.delimiter == "" {
		l.prefix = prefix
		return l, ""
	}
	if rollup = l.prefix + head + l.delimiter; rollup <= l.after {
		return listing{}, ""
	}
	return listing{prefix: prefix, delimiter: "/", max: min(l.max, 1)}, rollup
}

// dir walks the directory whose keys start with base.
func (w *walker) dir(ctx context.Context, dir fabric.Ino, base string) error {
	from, only, exact := w.start(base)
	if exact { // a lookup needs no permission to read dir, and finds snapshots, which no listing has
		e, err := w.lookup(ctx, dir, only)
		if err != nil || e.Attr.Type != fabric.TypeDir || only == hidden && isRoot(base) {
			return err
		}
		return w.enter(ctx, e, base)
	}
	// Directories whose name is a prefix of where the walk starts, but whose keys come after it.
	var waiting []fabric.Entry
	for i := 1; i < len(from); i++ {
		if name := from[:i]; from[i] < '/' && strings.HasPrefix(name, only) &&
			(name != hidden || !isRoot(base)) && name != fabric.SnapshotDir {
			e, err := w.lookup(ctx, dir, name)
			if err != nil {
				return err
			}
			if e.Attr.Type == fabric.TypeDir {
				waiting = push(waiting, e)
			}
		}
	}
	for e, err := range w.ahead.entries(ctx, dir, from, only) {
		if err == nil && e.Attr.Type == fabric.TypeNone { // it is held, or was replaced
			e, err = w.lookup(ctx, dir, e.Name)
		}
		if err != nil {
			return err
		}
		if e.Name == hidden && isRoot(base) {
			continue
		}
		for len(waiting) > 0 && waiting[0].Name+"/" < e.Name {
			if err := w.enter(ctx, waiting[0], base); err != nil {
				return err
			}
			waiting = waiting[1:]
		}
		switch e.Attr.Type {
		case fabric.TypeDir:
			waiting = push(waiting, e)
		case fabric.TypeFile:
			if err := w.key(item{base + e.Name, e.Attr}); err != nil {
				return err
			}
		}
	}
	for _, e := range waiting {
		if err := w.enter(ctx, e, base); err != nil {
			return err
		}
	}
	return nil
}

// lookup returns the entry of a name. Its type is TypeNone if there is no such name.
func (w *walker) lookup(ctx context.Context, dir fabric.Ino, name string) (e fabric.Entry, err error) {
	if e.Name = name; fabric.CheckName(name) != fabric.OK {
		return e, nil
	}
	if e.Attr, err = w.v.Lookup(ctx, dir, name); errors.Is(err, fabric.NotExist) {
		return fabric.Entry{Name: name}, nil
	}
	return e, err
}

// push keeps waiting directories in the order of their keys. There are no more than the bytes of
// a name, since each one's name starts the next one's.
func push(waiting []fabric.Entry, e fabric.Entry) []fabric.Entry {
	i := len(waiting)
	for i > 0 && waiting[i-1].Name+"/" > e.Name+"/" {
		i--
	}
	waiting = append(waiting, fabric.Entry{})
	copy(waiting[i+1:], waiting[i:])
	waiting[i] = e
	return waiting
}

// start returns the first name to look at in the directory of base, what names must start with,
// and whether that is one name.
func (w *walker) start(base string) (from, only string, exact bool) {
	if len(w.l.prefix) > len(base) {
		only, _, exact = strings.Cut(w.l.prefix[len(base):], "/")
		from = only
	}
	if rest, ok := strings.CutPrefix(w.l.after, base); ok {
		comp, _, _ := strings.Cut(rest, "/")
		if comp > from {
			from = comp
		}
	}
	return from, only, exact
}

// enter goes into a directory, or makes a common prefix of it.
func (w *walker) enter(ctx context.Context, e fabric.Entry, base string) error {
	err := w.enterInode(ctx, e, base)
	for i := 0; i < maxAttempts && errors.Is(err, fabric.Stale); i++ {
		// The directory was removed, and another may have its name. The walk goes on after what it has listed.
		w.l.after = max(w.l.after, w.page.last)
		attrs, lookup := w.v.Walk(ctx, w.v.Root(), strings.Split(base+e.Name, "/"))
		switch err = lookup; {
		case errors.Is(err, fabric.NotExist), errors.Is(err, fabric.NotDir):
			return nil
		case err == nil && attrs[len(attrs)-1].Type == fabric.TypeDir:
			e.Attr = attrs[len(attrs)-1]
			err = w.enterInode(ctx, e, base)
		}
	}
	if errors.Is(err, fabric.Denied) && len(base+e.Name) >= len(w.l.prefix) {
		return nil // a private directory that the prefix does not name must not fail the whole listing
	}
	return err
}

func (w *walker) enterInode(ctx context.Context, e fabric.Entry, base string) error {
	key := base + e.Name + "/"
	if !strings.HasPrefix(key, w.l.prefix) && !strings.HasPrefix(w.l.prefix, key) {
		return nil
	}
	if w.l.after > key && !strings.HasPrefix(w.l.after, key) {
		return nil // all of its keys are before the marker
	}
	if w.l.delimiter == "/" && len(key) > len(w.l.prefix) {
		if gone, err := w.v.emptied(ctx, e.Attr.Ino); gone || err != nil && !errors.Is(err, fabric.Denied) {
			return err
		}
		return w.prefix(key)
	}
	if err := w.v.checkInner(ctx, e.Attr.Ino, w.l.prefix[min(len(key), len(w.l.prefix)):]); err != nil {
		return err
	}
	if strings.HasPrefix(key, w.l.prefix) && key > w.l.after {
		shown, err := w.shown(ctx, e.Attr.Ino)
		if err != nil {
			return err
		}
		if shown {
			if err := w.key(item{key, e.Attr}); err != nil {
				return err
			}
		}
	}
	return w.dir(ctx, e.Attr.Ino, key)
}

// shown reports whether a directory is a key of its own: it was put as one, or has no keys although S3 did not empty it.
func (w *walker) shown(ctx context.Context, dir fabric.Ino) (bool, error) {
	mark, err := w.v.mark(ctx, dir)
	if err != nil || mark == markKey || mark == markEmptied {
		return mark == markKey, err
	}
	has, err := w.v.hasKeys(ctx, dir)
	return !has, err
}

// key adds a key to the page, or its common prefix if it has the delimiter.
func (w *walker) key(i item) error {
	if !strings.HasPrefix(i.key, w.l.prefix) {
		return nil
	}
	if d := w.l.delimiter; d != "" {
		if head, _, found := strings.Cut(i.key[len(w.l.prefix):], d); found {
			return w.prefix(w.l.prefix + head + d)
		}
	}
	if i.key <= w.l.after {
		return nil
	}
	if err := w.room(); err != nil {
		return err
	}
	w.page.objects = append(w.page.objects, i)
	w.page.last = i.key
	return nil
}

// prefix adds a common prefix to the page, once. If the marker starts with it, an earlier page has shown it.
func (w *walker) prefix(p string) error {
	if p <= w.l.after || p == w.page.last {
		return nil
	}
	if strings.HasPrefix(w.l.after, p) {
		return nil
	}
	if err := w.room(); err != nil {
		return err
	}
	w.page.prefixes = append(w.page.prefixes, p)
	w.page.last = p
	return nil
}

func (w *walker) room() error {
	if len(w.page.objects)+len(w.page.prefixes) == w.l.max {
		w.page.more = true
		return errPageFull
	}
	return nil
}

// contents returns the page's keys in S3's form.
func (v *view) contents(ctx context.Context, p page) ([]s3response.Object, error) {
	out, err := v.describeAll(ctx, p.objects)
	return slices.DeleteFunc(out, func(o s3response.Object) bool { return o.Key == nil }), err
}

// describeAll calls entry for each item.
func (v *view) describeAll(ctx context.Context, items []item) ([]s3response.Object, error) {
	out := make([]s3response.Object, len(items))
	var failure atomic.Pointer[error]
	inParallel(len(items), func(i int) {
		if failure.Load() != nil {
			return
		}
		if err := v.entry(ctx, &items[i], &out[i]); err != nil {
			failure.CompareAndSwap(nil, &err)
		}
	})
	if err := failure.Load(); err != nil {
		return nil, *err
	}
	return out, nil
}

// owner returns the owner that listings show, which is the caller: files belong to users, which S3 has no names for.
func (v *view) owner() *types.Owner {
	if v.anonymous() {
		return nil
	}
	return &types.Owner{ID: &v.key.Access, DisplayName: &v.key.Access}
}

// entry describes one key of a page. It leaves out empty if the key has been deleted since it was listed.
func (v *view) entry(ctx context.Context, i *item, out *s3response.Object) error {
	a := i.attr
	c, err := v.describe(ctx, &a)
	if errors.Is(err, errOvertaken) && a.Ino.Snapshot() == 0 { // replaced since it was listed
		var o object
		o, err = v.stat(ctx, i.key)
		a, c = o.attr, o.content
	}
	if isNoSuchKey(err) {
		return nil
	}
	if err != nil {
		return err
	}
	size, mtime := a.Size, s3Time(a.Mtime)
	if a.Type == fabric.TypeDir {
		size = 0
	}
	*out = s3response.Object{Key: &i.key, Size: &size, LastModified: &mtime, ETag: &c.ETag, StorageClass: types.ObjectStorageClassStandard}
	if c.By != "" {
		sum := c.checksum()
		out.ChecksumAlgorithm, out.ChecksumType = []types.ChecksumAlgorithm{sum.Algorithm}, sum.Type
	}
	return nil
}

// listAnswer is a page in S3's form.
type listAnswer struct {
	page
	contents       []s3response.Object
	commonPrefixes []types.CommonPrefix
}

func (s *store) listed(ctx context.Context, bucket string, l listing) (a listAnswer, err error) {
	v, err := s.authorize(ctx, bucket, need{action: policy.ListBucket, key: l.prefix})
	if err != nil {
		return a, err
	}
	if a.page, err = v.list(ctx, l); err != nil {
		return a, err
	}
	a.contents, err = v.contents(ctx, a.page)
	owner := v.owner()
	for i := range a.contents {
		a.contents[i].Owner = owner
	}
	for _, p := range a.prefixes {
		a.commonPrefixes = append(a.commonPrefixes, types.CommonPrefix{Prefix: &p})
	}
	return a, err
}

// ListObjects implements backend.Backend.
func (s *store) ListObjects(ctx context.Context, in *s3.ListObjectsInput) (s3response.ListObjectsResult, error) {
	a, err := s.listed(ctx, str(in.Bucket),
		listing{str(in.Prefix), str(in.Delimiter), keyOfToken(str(in.Marker)), int(aws.ToInt32(in.MaxKeys))})
	out := s3response.ListObjectsResult{
		Name: in.Bucket, Prefix: in.Prefix, Marker: in.Marker, MaxKeys: in.MaxKeys, Delimiter: ptr(str(in.Delimiter)),
		Contents: a.contents, CommonPrefixes: a.commonPrefixes, IsTruncated: &a.more,
	}
	if a.more {
		out.NextMarker = new(nextMarker(ctx, a.last))
		if out.Delimiter == nil {
			keepMarker(ctx, *out.NextMarker)
		}
	}
	return out, err
}

// ListObjectsV2 implements backend.Backend.
func (s *store) ListObjectsV2(ctx context.Context, in *s3.ListObjectsV2Input) (s3response.ListObjectsV2Result, error) {
	after := max(str(in.StartAfter), keyOfToken(str(in.ContinuationToken)))
	a, err := s.listed(ctx, str(in.Bucket), listing{str(in.Prefix), str(in.Delimiter), after, int(aws.ToInt32(in.MaxKeys))})
	if !aws.ToBool(in.FetchOwner) {
		for i := range a.contents {
			a.contents[i].Owner = nil
		}
	}
	out := s3response.ListObjectsV2Result{
		Name: in.Bucket, Prefix: in.Prefix, StartAfter: ptr(str(in.StartAfter)), ContinuationToken: in.ContinuationToken,
		MaxKeys: in.MaxKeys, Delimiter: ptr(str(in.Delimiter)),
		Contents: a.contents, CommonPrefixes: a.commonPrefixes, IsTruncated: &a.more,
		KeyCount: new(int32(len(a.contents) + len(a.prefixes))),
	}
	if a.more {
		out.NextContinuationToken = new(tokenAfter(a.last))
	}
	return out, err
}
