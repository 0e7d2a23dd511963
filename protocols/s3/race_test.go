package s3

import (
	"context"
	"crypto/md5"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/s3response"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
)

// client calls a backend as one user.
type client struct {
	context.Context
	t   *testing.T
	s   *store
	uid int
}

func (c *client) Value(key any) any {
	if key == "account" && c.uid != anonymousUID {
		return auth.Account{Access: fmt.Sprint("key", c.uid), UserID: c.uid, GroupID: c.uid}
	}
	return c.Context.Value(key)
}

func (c *client) as(uid int) *client { return &client{c.Context, c.t, c.s, uid} }

func (c *client) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

var mainBucket = new("main")

func newClient(t *testing.T) *client {
	return &client{t.Context(), t, &store{portals: local.NewHub(t).Default("a").Site, keys: anyKeys{}}, 0}
}

func (c *client) put(key, body string) error {
	_, err := c.s.PutObject(c, s3response.PutObjectInput{Bucket: mainBucket, Key: &key, Body: strings.NewReader(body)})
	return err
}

func (c *client) remove(key string) error {
	_, err := c.s.DeleteObject(c, &s3.DeleteObjectInput{Bucket: mainBucket, Key: &key})
	return err
}

func (c *client) copy(from, to string) error {
	_, err := c.s.CopyObject(c, s3response.CopyObjectInput{Bucket: mainBucket, Key: &to, CopySource: new("main/" + from), MetadataDirective: types.MetadataDirectiveReplace})
	return err
}

func etagOf(body string) string { return fmt.Sprintf(`"%x"`, md5.Sum([]byte(body))) }

// get returns an object's body, or what is wrong with the answer.
func (c *client) get(key string) string {
	out, err := c.s.GetObject(c, &s3.GetObjectInput{Bucket: mainBucket, Key: &key})
	if err != nil {
		return err.Error()
	}
	defer out.Body.Close()
	p, err := io.ReadAll(out.Body)
	if err != nil || *out.ETag != etagOf(string(p)) {
		return fmt.Sprintf("%q with ETag %s: %v", p, *out.ETag, err)
	}
	return string(p)
}

// paused shows portals whose calls are each preceded by a hook.
type paused struct {
	fabric.Portals
	hook func()
}

type pausedPortal struct {
	fabric.Portal
	hook func()
}

type pausedFS struct {
	fabric.FS
	hook func()
}

func (p paused) Portal(name string) (fabric.Portal, error) {
	x, err := p.Portals.Portal(name)
	return pausedPortal{x, p.hook}, err
}

func (p pausedPortal) As(who fabric.Cred) fabric.FS { return pausedFS{p.Portal.As(who), p.hook} }

func (f pausedFS) next() fabric.FS { f.hook(); return f.FS }

func (f pausedFS) Walk(ctx context.Context, dir fabric.Ino, path []string) ([]fabric.Attr, error) {
	return f.next().Walk(ctx, dir, path)
}

func (f pausedFS) Stat(ctx context.Context, ino fabric.Ino) (fabric.Attr, error) {
	return f.next().Stat(ctx, ino)
}

func (f pausedFS) Xattr(ctx context.Context, ino fabric.Ino, name string, p []byte) (int, error) {
	return f.next().Xattr(ctx, ino, name, p)
}

func (f pausedFS) SetXattr(ctx context.Context, ino fabric.Ino, name string, p []byte, m fabric.XattrMode) error {
	return f.next().SetXattr(ctx, ino, name, p, m)
}

func (f pausedFS) Open(ctx context.Context, ino fabric.Ino, m fabric.OpenMode) (fabric.File, error) {
	return f.next().Open(ctx, ino, m)
}

func (f pausedFS) Make(ctx context.Context, dir fabric.Ino, name string, spec fabric.NodeSpec) (fabric.Attr, fabric.Change, error) {
	return f.next().Make(ctx, dir, name, spec)
}

func (f pausedFS) Replace(ctx context.Context, ino, dir fabric.Ino, name string, c fabric.Cond) (fabric.Attr, fabric.Change, error) {
	return f.next().Replace(ctx, ino, dir, name, c)
}

func (f pausedFS) Remove(ctx context.Context, dir fabric.Ino, name string, k fabric.RemoveKind, c fabric.Cond) (fabric.Change, error) {
	return f.next().Remove(ctx, dir, name, k, c)
}

func (f pausedFS) Clone(ctx context.Context, dst fabric.Ino, parts []fabric.Part) (fabric.Change, error) {
	return f.next().Clone(ctx, dst, parts)
}

func (f pausedFS) ReadDir(ctx context.Context, dir fabric.Ino, from fabric.Pos) iter.Seq2[fabric.Entry, error] {
	return f.next().ReadDir(ctx, dir, from)
}

// Another client's request is put before each call that a request makes, in turn. "d/k" has "old" at the start.
func TestRequestsThatAreOvertaken(t *testing.T) {
	const old, newer = "old", "a newer and longer one"
	overwrite := func(c *client) error { return c.put("d/k", newer) }
	remove := func(c *client) error { return c.remove("d/k") }
	oneOf := func(got string, want ...string) error {
		if slices.Contains(want, got) {
			return nil
		}
		return fmt.Errorf("got %s", got)
	}
	list := func(c, _ *client) error {
		out, err := c.s.ListObjectsV2(c, &s3.ListObjectsV2Input{Bucket: mainBucket, MaxKeys: new(int32(9))})
		for _, o := range out.Contents {
			if *o.Key == "d/k" && err == nil {
				err = oneOf(fmt.Sprint(*o.ETag, *o.Size), fmt.Sprint(etagOf(old), len(old)), fmt.Sprint(etagOf(newer), len(newer)))
			}
		}
		return err
	}
	then := func(err error, c *client, key string, want ...string) error {
		if err != nil {
			return err
		}
		return oneOf(c.get(key), want...)
	}
	for name, c := range map[string]struct {
		other   func(*client) error
		request func(c, plain *client) error
	}{
		"get":              {overwrite, func(c, _ *client) error { return oneOf(c.get("d/k"), old, newer) }},
		"delete":           {overwrite, func(c, _ *client) error { return c.remove("d/k") }},
		"delete twice":     {remove, func(c, _ *client) error { return c.remove("d/k") }},
		"put beside":       {remove, func(c, p *client) error { return then(c.put("d/e/x", "x"), p, "d/e/x", "x") }},
		"put in the same":  {remove, func(c, p *client) error { return then(c.put("d/x", "x"), p, "d/x", "x") }},
		"copy":             {overwrite, func(c, p *client) error { return then(c.copy("d/k", "x"), p, "x", old, newer) }},
		"copy onto itself": {overwrite, func(c, p *client) error { return then(c.copy("d/k", "d/k"), p, "d/k", newer) }},
		"list":             {overwrite, list},
		"list and delete":  {remove, list},
		"tag": {overwrite, func(c, _ *client) error {
			return c.s.PutObjectTagging(c, "main", "d/k", "", map[string]string{"a": "b"})
		}},
		"if-match": {
			func(c *client) error { return c.s.PutObjectTagging(c, "main", "d/k", "", map[string]string{"a": "b"}) },
			func(c, _ *client) error {
				_, err := c.s.PutObject(c, s3response.PutObjectInput{Bucket: mainBucket, Key: new("d/k"), IfMatch: new(etagOf(old))})
				return err
			},
		},
	} {
		for at, reached := int64(1), true; reached; at++ {
			synctest.Test(t, func(t *testing.T) {
				plain := newClient(t)
				plain.must(plain.put("d/k", old))
				var calls atomic.Int64
				raced := plain.as(0)
				raced.s = &store{keys: anyKeys{}, portals: paused{plain.s.portals, func() {
					if calls.Add(1) == at {
						plain.must(c.other(plain))
					}
				}}}
				err := c.request(raced, plain)
				if reached = calls.Load() >= at; reached && err != nil {
					t.Errorf("%s, overtaken before call %d: %v", name, at, err)
				}
			})
		}
	}
}
