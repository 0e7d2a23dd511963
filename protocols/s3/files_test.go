package s3

import (
	"context"
	"io"
	"iter"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/versity/versitygw/s3response"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
)

// These tests are about files and directories that other protocols have made or changed.

func (c *client) files() *view {
	v, err := c.s.open(c, "main")
	c.must(err)
	return v
}

// create makes a path as a mount does. It names a directory if it ends in a slash.
func (c *client) create(path string) fabric.Ino {
	v := c.files()
	ino := v.Root()
	for name := range strings.SplitAfterSeq(path, "/") {
		spec := fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o755}
		if name == "" {
			break
		} else if strings.HasSuffix(name, "/") {
			name, spec.Type = name[:len(name)-1], fabric.TypeDir
		}
		a, err := v.Lookup(c, ino, name)
		if err != nil {
			a, _, err = v.Make(c, ino, name, spec)
		}
		c.must(err)
		ino = a.Ino
	}
	return ino
}

// edit writes to the start of a file as a mount does, without a sync.
func (c *client) edit(path, text string) {
	f, err := c.files().Open(c, c.create(path), fabric.OpenWrite)
	c.must(err)
	_, _, err = f.WriteAt(c, []byte(text), 0)
	c.must(err)
	c.must(f.Close(c))
}

func (c *client) setAttr(path string, set fabric.SetAttr) {
	_, err := c.files().SetAttr(c, c.create(path), set)
	c.must(err)
}

func (c *client) head(key string) *s3.HeadObjectOutput {
	out, err := c.s.HeadObject(c, &s3.HeadObjectInput{Bucket: mainBucket, Key: &key})
	c.must(err)
	return out
}

// list returns the keys and common prefixes of a listing, or its error code.
func (c *client) list(prefix, delimiter string) string {
	out, err := c.s.ListObjectsV2(c, &s3.ListObjectsV2Input{Bucket: mainBucket, Prefix: &prefix, Delimiter: &delimiter, MaxKeys: new(int32(99))})
	if err != nil {
		return codeOf(err)
	}
	var all []string
	for _, o := range out.Contents {
		all = append(all, *o.Key)
	}
	for _, p := range out.CommonPrefixes {
		all = append(all, *p.Prefix)
	}
	return strings.Join(all, " ")
}

func (c *client) lists(prefix, delimiter, want string) {
	c.t.Helper()
	if got := c.list(prefix, delimiter); got != want {
		c.t.Errorf("prefix %q, delimiter %q: listed %q, want %q", prefix, delimiter, got, want)
	}
}

func TestTheETagOfAFileFollowsItsContent(t *testing.T) {
	for _, size := range []int{100, 100_000} {
		synctest.Test(t, func(t *testing.T) {
			hub := local.NewHub(t)
			here := &client{t.Context(), t, &store{portals: hub.Default("here").Site, keys: anyKeys{}}, 0}
			there := &client{t.Context(), t, &store{portals: hub.Default("there").Site, keys: anyKeys{}}, 0}
			here.edit("f", strings.Repeat("x", size))
			first := *here.head("f").ETag
			if !regexp.MustCompile(`^"[0-9a-f]{32}-1"$`).MatchString(first) {
				t.Errorf("the ETag is %s", first)
			}
			keepTime := fabric.SetAttr{Set: fabric.SetMtime | fabric.SetMode, Mtime: 1e9, Mode: 0o664}
			here.setAttr("f", keepTime)
			v := here.files()
			_, _, err := v.Rename(here, v.Root(), "f", v.Root(), "g", fabric.RenameReplace)
			here.must(err)
			if a, b := *here.head("g").ETag, *there.head("g").ETag; a != first || b != first {
				t.Errorf("after changes of attributes and name the ETags are %s and %s, want %s", a, b, first)
			}
			here.edit("g", "y")
			here.setAttr("g", keepTime)
			if a, b := *here.head("g").ETag, *there.head("g").ETag; a == first || b != a {
				t.Errorf("after an edit that keeps size and time the ETags are %s and %s, and were %s", a, b, first)
			}
		})
	}
}

func TestAnETagFromBeforeThePublicationStillMatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClient(t)
		f, err := c.files().Open(c, c.create("big"), fabric.OpenWrite)
		c.must(err)
		defer f.Close(c)
		_, _, err = f.WriteAt(c, make([]byte, 9<<20), 0) // too much to wait for
		c.must(err)
		early := &s3.HeadObjectInput{Bucket: mainBucket, Key: new("big"), IfMatch: c.head("big").ETag}
		c.must(f.Sync(c))
		if _, err := c.s.HeadObject(c, early); err != nil {
			t.Errorf("after the publication: %v", err)
		}
		c.edit("big", "changed")
		if _, err := c.s.HeadObject(c, early); codeOf(err) != "PreconditionFailed" {
			t.Errorf("after an edit: %v", err)
		}
	})
}

func TestMetadataThatDescribesOldContentIsNotServed(t *testing.T) {
	c := newClient(t)
	_, err := c.s.PutObject(c, s3response.PutObjectInput{
		Bucket: mainBucket, Key: new("k"), Body: strings.NewReader("old"), Metadata: map[string]string{"mtime": "1"},
		ContentType: new("text/html"), ContentEncoding: new("gzip"), Tagging: new("a=b"),
	})
	c.must(err)
	c.setAttr("k", fabric.SetAttr{Set: fabric.SetMode, Mode: 0o600})
	if h := c.head("k"); h.Metadata["mtime"] != "1" || str(h.ContentEncoding) != "gzip" {
		t.Errorf("chmod lost metadata: %+v", h)
	}
	c.edit("k", "new")
	c.must(c.s.PutObjectTagging(c, "main", "k", "", map[string]string{"c": "d"}))
	_, err = c.s.CopyObject(c, s3response.CopyObjectInput{Bucket: mainBucket, Key: new("copy"), CopySource: new("main/k")})
	c.must(err)
	for _, key := range []string{"k", "copy"} {
		if h := c.head(key); len(h.Metadata) != 0 || h.ContentEncoding != nil || str(h.ContentType) != "text/html" || h.TagCount == nil {
			t.Errorf("%s has %+v", key, h)
		}
	}
}

func TestPrivateDirectoriesAreSkipped(t *testing.T) {
	root := newClient(t)
	for _, path := range []string{"d/a", "d/private/x", "d/z", "home/me/f"} {
		root.create(path)
	}
	root.setAttr("d/private/", fabric.SetAttr{Set: fabric.SetMode, Mode: 0o700})
	root.setAttr("home/", fabric.SetAttr{Set: fabric.SetMode, Mode: 0o711})
	user := root.as(1)
	user.lists("", "", "d/a d/z")
	user.lists("d/", "/", "d/a d/z d/private/")
	user.lists("d/private/", "", "AccessDenied")
	user.lists("d/private/x", "", "AccessDenied")
	user.lists("home/me/", "", "home/me/f")
}

func TestAKeyThatIsReplacedStaysInListings(t *testing.T) {
	c := newClient(t)
	c.must(c.put("k", "old"))
	c.s = &store{keys: anyKeys{}, portals: bareEntries{c.s.portals}}
	c.lists("", "", "k")
}

func TestDeletedKeysLeaveNoDirectoriesInListings(t *testing.T) {
	c := newClient(t)
	c.create("run/a/b/f")
	c.create("run/empty/")
	c.must(c.put("run/a/put/g", ""))
	c.must(c.put("s3/k", ""))
	c.create("s3/mounted/f")
	for key := range strings.FieldsSeq(c.list("", "")) {
		c.must(c.remove(key))
	}
	c.lists("", "", "")
	c.lists("", "/", "")
	if _, err := c.s.HeadObject(c, &s3.HeadObjectInput{Bucket: mainBucket, Key: new("run/")}); !isNoSuchKey(err) {
		t.Errorf("HEAD of an emptied directory: %v", err)
	}
	v := c.files()
	if _, err := v.Walk(c, v.Root(), []string{"run", "a", "b"}); err != nil {
		t.Errorf("a directory that a mount made is gone: %v", err)
	}
	c.create("run/a/b/again")
	c.lists("", "/", "run/")
	c.lists("", "", "run/a/b/again")
	c.must(c.remove("run/a/b/again"))
	c.must(v.removeEmptied(c, v.Root()))
	for e := range v.ReadDir(c, v.Root(), fabric.Pos{}) {
		t.Errorf("%s would keep the bucket from being deleted", e.Name)
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func TestAnUnfinishedPutShowsNothing(t *testing.T) {
	c := newClient(t)
	c.create("empty/")
	body := readerFunc(func(p []byte) (int, error) {
		c.lists("", "", "empty/")
		return 0, io.ErrUnexpectedEOF
	})
	if _, err := c.s.PutObject(c, s3response.PutObjectInput{Bucket: mainBucket, Key: new("empty/x/y"), Body: body}); err == nil {
		t.Error("a body that was cut off was stored")
	}
	c.lists("", "", "empty/")
}

// bareEntries lists entries without attributes, as a spoke does for an inode that was replaced during the listing.
type bareEntries struct{ fabric.Portals }

type barePortal struct{ fabric.Portal }

type bareFS struct{ fabric.FS }

func (b bareEntries) Portal(name string) (fabric.Portal, error) {
	p, err := b.Portals.Portal(name)
	return barePortal{p}, err
}

func (p barePortal) As(who fabric.Cred) fabric.FS { return bareFS{p.Portal.As(who)} }

func (f bareFS) ReadDir(ctx context.Context, dir fabric.Ino, from fabric.Pos) iter.Seq2[fabric.Entry, error] {
	return func(yield func(fabric.Entry, error) bool) {
		for e, err := range f.FS.ReadDir(ctx, dir, from) {
			if e.Attr = (fabric.Attr{Ino: e.Attr.Ino}); !yield(e, err) {
				return
			}
		}
	}
}
