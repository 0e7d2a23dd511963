package conform

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/fabric"
)

const noObject cannot = "an object is a regular file with a key, and the client is root"

// overS3 is the AWS SDK as a client. An object is replaced, never changed: it makes empty files, finds, reads,
// lists and removes them, and is told of a file its size and no more.
type overS3 struct {
	portal fabric.Portal
	root   fabric.FS
	sdk    *s3.Client
	paths  sync.Map // fabric.Ino → []string: where it was last
}

func (o *overS3) As(who fabric.Cred) fabric.FS { return &s3Caller{overS3: o, who: who} }

func (o *overS3) reaches(ino fabric.Ino) bool {
	_, ok := o.path(ino)
	return ok
}

// path gives a name that an inode has now.
func (o *overS3) path(ino fabric.Ino) ([]string, bool) {
	if ino == fabric.RootIno || truth(o.portal, ino).Nlink == 0 {
		return nil, ino == fabric.RootIno
	}
	for range 2 {
		if path, ok := o.paths.Load(ino); ok {
			steps, err := o.root.Walk(context.Background(), fabric.RootIno, path.([]string))
			if err == nil && steps[len(steps)-1].Ino == ino {
				return path.([]string), true
			}
		}
		o.survey(fabric.RootIno, nil)
	}
	return nil, false
}

// segment is what XML carries of a name.
var segment = regexp.MustCompile(`^[\pL\pN][\pL\pN -]{0,100}$`)

// survey notes the paths of all below a directory.
func (o *overS3) survey(dir fabric.Ino, path []string) {
	for e, err := range o.root.ReadDir(context.Background(), dir, fabric.Pos{}) {
		if err == nil && segment.MatchString(e.Name) {
			below := append(slices.Clip(path), e.Name)
			o.paths.Store(e.Attr.Ino, below)
			if e.Attr.Type == fabric.TypeDir {
				o.survey(e.Attr.Ino, below)
			}
		}
	}
}

func (o *overS3) key(ino fabric.Ino, more ...string) *string {
	path, _ := o.path(ino)
	return aws.String(strings.Join(slices.Concat(path, more), "/"))
}

var mainBucket = aws.String("main")

// httpStatus is that of an error of the SDK.
func httpStatus(err error) int {
	var answer interface{ HTTPStatusCode() int }
	if errors.As(err, &answer) {
		return answer.HTTPStatusCode()
	}
	return 0
}

type s3Caller struct {
	fabric.FS // of the rest nothing is asked
	*overS3
	who fabric.Cred
}

// object gives the file that a name is, if any; ok says whether the name could be an object.
func (c *s3Caller) object(ctx context.Context, dir fabric.Ino, name string) (a fabric.Attr, ok bool) {
	a, err := c.root.Lookup(ctx, dir, name)
	return a, c.who.UID == 0 && segment.MatchString(name) && (a.Type == fabric.TypeFile || fabric.CodeOf(err) == fabric.NotExist)
}

func (c *s3Caller) Lookup(ctx context.Context, dir fabric.Ino, name string) (fabric.Attr, error) {
	a, ok := c.object(ctx, dir, name)
	if !ok {
		return a, noObject
	}
	head, err := c.sdk.HeadObject(ctx, &s3.HeadObjectInput{Bucket: mainBucket, Key: c.key(dir, name)})
	if httpStatus(err) == http.StatusNotFound {
		return fabric.Attr{}, fabric.NotExist
	}
	if err == nil {
		a.Size = *head.ContentLength
	}
	return a, err
}

// Make puts an object, and then gives it the mode and the absence of attributes that a new file has.
func (c *s3Caller) Make(ctx context.Context, dir fabric.Ino, name string, spec fabric.NodeSpec) (a fabric.Attr, ch fabric.Change, err error) {
	if _, ok := c.object(ctx, dir, name); !ok || spec.Type != fabric.TypeFile {
		return a, ch, noObject
	}
	_, err = c.sdk.PutObject(ctx, &s3.PutObjectInput{Bucket: mainBucket, Key: c.key(dir, name), IfNoneMatch: aws.String("*")})
	if httpStatus(err) == http.StatusPreconditionFailed {
		err = fabric.Exist
	}
	if err == nil {
		a, err = c.root.Lookup(ctx, dir, name)
	}
	if err != nil {
		return a, ch, err
	}
	names, err := c.root.ListXattr(ctx, a.Ino)
	for _, name := range names {
		err = errors.Join(err, c.root.RemoveXattr(ctx, a.Ino, name))
	}
	set, errMode := c.root.SetAttr(ctx, a.Ino, fabric.SetAttr{Set: fabric.SetMode, Mode: spec.Mode})
	return set.After, ch, errors.Join(err, errMode)
}

func (c *s3Caller) Remove(ctx context.Context, dir fabric.Ino, name string, k fabric.RemoveKind, _ fabric.Cond) (fabric.Change, error) {
	if a, ok := c.object(ctx, dir, name); !ok || a.Ino == 0 || k == fabric.RemoveDir {
		return fabric.Change{}, noObject
	}
	_, err := c.sdk.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: mainBucket, Key: c.key(dir, name)})
	return fabric.Change{}, err
}

func (c *s3Caller) ReadDir(ctx context.Context, dir fabric.Ino, from fabric.Pos) iter.Seq2[fabric.Entry, error] {
	if !from.ByName {
		return listing(nil, noOrder)
	}
	for e, err := range c.root.ReadDir(ctx, dir, from) {
		if err != nil || c.who.UID != 0 || e.Attr.Type > fabric.TypeDir {
			return listing(nil, noObject)
		}
	}
	var list []fabric.Entry
	prefix := c.key(dir, "")
	add := func(key *string) {
		if name := strings.TrimSuffix(strings.TrimPrefix(*key, *prefix), "/"); name != "" && name >= from.At {
			list = append(list, fabric.Entry{Name: name})
		}
	}
	pages := s3.NewListObjectsV2Paginator(c.sdk, &s3.ListObjectsV2Input{Bucket: mainBucket, Prefix: prefix, Delimiter: aws.String("/"), MaxKeys: aws.Int32(7)})
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return listing(nil, err)
		}
		for _, o := range page.Contents {
			add(o.Key)
		}
		for _, p := range page.CommonPrefixes {
			add(p.Prefix)
		}
	}
	slices.SortFunc(list, func(a, b fabric.Entry) int { return strings.Compare(a.Name, b.Name) })
	return listing(list, nil)
}

func (c *s3Caller) Open(_ context.Context, ino fabric.Ino, m fabric.OpenMode) (fabric.File, error) {
	if c.who.UID != 0 || m&fabric.OpenRead == 0 || truth(c.portal, ino).Type != fabric.TypeFile {
		return nil, noObject
	}
	return &s3File{overS3: c.overS3, ino: ino}, nil
}

type s3File struct {
	fabric.File // of the rest nothing is asked
	*overS3
	ino fabric.Ino
}

func (f *s3File) ReadAt(ctx context.Context, p []byte, off int64) (int, error) {
	if off < 0 || len(p) == 0 {
		return 0, noSign
	}
	span := fmt.Sprintf("bytes=%d-%d", off, off+int64(len(p))-1)
	out, err := f.sdk.GetObject(ctx, &s3.GetObjectInput{Bucket: mainBucket, Key: f.key(f.ino), Range: &span})
	if httpStatus(err) == http.StatusRequestedRangeNotSatisfiable {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	defer out.Body.Close()
	return io.ReadFull(out.Body, p[:*out.ContentLength])
}

func (f *s3File) Close(context.Context) error { return nil }
