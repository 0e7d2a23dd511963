package s3

import (
	"context"
	"encoding/xml"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/backend"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/s3/internal/policy"
)

// maxDeletes is how many keys one request can delete.
const maxDeletes = 1000

// deleteMany serves DeleteObjects. The gateway's route refuses conditions whose times are in RFC 3339.
func (s *store) deleteMany(ctx context.Context, r resource) (any, error) {
	var request struct {
		Quiet   bool
		Objects []struct {
			Key, VersionId, ETag, LastModifiedTime *string
			Size                                   *int64
		} `xml:"Object"`
	}
	malformed := s3err.GetAPIError(s3err.ErrMalformedXML)
	if xml.Unmarshal(r.body, &request) != nil || len(request.Objects) > maxDeletes {
		return nil, malformed
	}
	all := &types.Delete{Quiet: &request.Quiet}
	for _, o := range request.Objects {
		id := types.ObjectIdentifier{Key: o.Key, VersionId: o.VersionId, ETag: o.ETag, Size: o.Size}
		if o.LastModifiedTime != nil {
			t, err := http.ParseTime(*o.LastModifiedTime)
			if err != nil {
				if t, err = time.Parse(time.RFC3339, *o.LastModifiedTime); err != nil {
					return nil, malformed
				}
			}
			id.LastModifiedTime = &t
		}
		all.Objects = append(all.Objects, id)
	}
	return s.DeleteObjects(ctx, &s3.DeleteObjectsInput{Bucket: &r.bucket, Delete: all})
}

// DeleteObjects implements backend.Backend. Each key is authorized by itself.
func (s *store) DeleteObjects(ctx context.Context, in *s3.DeleteObjectsInput) (out s3response.DeleteResult, err error) {
	all := make([]*deletion, len(in.Delete.Objects))
	for i, o := range in.Delete.Objects { // one by one, because authorizing writes to the request
		all[i] = s.newDeletion(ctx, &s3.DeleteObjectInput{
			Bucket: in.Bucket, Key: o.Key, VersionId: o.VersionId, IfMatch: o.ETag,
			IfMatchLastModifiedTime: o.LastModifiedTime, IfMatchSize: o.Size,
		})
	}
	deleteAll(ctx, all)
	for i, o := range in.Delete.Objects {
		if err := all[i].err; err != nil {
			out.Error = append(out.Error, s3err.ObjectDeleteError(o.Key, o.VersionId, err))
		} else if in.Delete.Quiet == nil || !*in.Delete.Quiet {
			out.Deleted = append(out.Deleted, types.DeletedObject{Key: o.Key, VersionId: o.VersionId})
		}
	}
	return out, nil
}

// DeleteObject implements backend.Backend. Deleting a missing key succeeds.
func (s *store) DeleteObject(ctx context.Context, in *s3.DeleteObjectInput) (*s3.DeleteObjectOutput, error) {
	d := s.newDeletion(ctx, in)
	deleteAll(ctx, []*deletion{d})
	return &s3.DeleteObjectOutput{}, d.err
}

// deletion is one key of a request, and its outcome so far.
type deletion struct {
	in      *s3.DeleteObjectInput
	v       *view
	path    path
	toPrune []string // the next directory that may have no keys left
	err     error
}

func (s *store) newDeletion(ctx context.Context, in *s3.DeleteObjectInput) *deletion {
	d := &deletion{in: in}
	if d.v, d.err = s.authorizeObject(ctx, str(in.Bucket), policy.DeleteObject, str(in.Key), str(in.VersionId)); d.err == nil {
		d.path, d.err = parseKey(str(in.Key))
	}
	return d
}

// deleteAll deletes keys, and removes or hides the directories that have none left. It goes up level by level, and
// works on each level in parallel, so a directory is looked at once, after all that was below it.
func deleteAll(ctx context.Context, all []*deletion) {
	byDepth, deepest := map[int][]*deletion{}, 0
	for _, d := range all {
		if depth := len(d.path.segments); d.err == nil {
			byDepth[depth] = append(byDepth[depth], d)
			deepest = max(deepest, depth)
		}
	}
	for depth := deepest; depth > 0; depth-- {
		inParallel(len(byDepth[depth]), func(i int) {
			d := byDepth[depth][i]
			d.toPrune, d.err = retryOvertaken(ctx, func() ([]string, error) { return d.v.remove(ctx, d.path, d.in) })
		})
		pruneLevel(ctx, all, depth)
	}
}

func pruneLevel(ctx context.Context, all []*deletion, depth int) {
	byDir := map[string]*deletion{}
	for _, d := range all {
		if len(d.toPrune) == depth {
			byDir[strings.Join(d.toPrune, "/")] = d
		}
	}
	level := slices.Collect(maps.Values(byDir))
	inParallel(len(level), func(i int) {
		if d := level[i]; d.v.pruneLast(ctx, d.toPrune, true) {
			d.toPrune = d.toPrune[:depth-1]
		}
	})
}

// remove makes one attempt to delete a key. It returns the path of the directory that may have no keys left.
func (v *view) remove(ctx context.Context, p path, in *s3.DeleteObjectInput) ([]string, error) {
	a, parent, err := v.find(ctx, p)
	if isNoSuchKey(err) && !errors.Is(err, errOvertaken) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var cond fabric.Cond
	if in.IfMatch != nil || in.IfMatchLastModifiedTime != nil || in.IfMatchSize != nil {
		c, err := v.describe(ctx, &a)
		if err != nil {
			return nil, err
		}
		err = backend.EvaluateObjectDeletePreconditions(c.ETag, s3Time(a.Mtime), a.Size, backend.ObjectDeletePreconditions{
			IfMatch: c.current(in.IfMatch), IfMatchLastModTime: in.IfMatchLastModifiedTime, IfMatchSize: in.IfMatchSize,
		})
		if err != nil {
			return nil, err
		}
		cond = fabric.Cond{Ino: a.Ino, Iver: a.Iver}
	}
	kind := fabric.RemoveFile
	if p.dir {
		kind = fabric.RemoveDir
	}
	dirs, name := p.parent()
	_, err = v.Remove(ctx, parent, name, kind, cond)
	if p.dir && errors.Is(err, fabric.NotEmpty) {
		// The key goes; the directory stays for what is below it.
		if err := v.SetXattr(ctx, a.Ino, dirXattr, []byte(markImplicit), fabric.XattrAny); err != nil {
			return nil, failed(ctx, err)
		}
		return p.segments, nil
	}
	if err != nil {
		return nil, overtakenIf(ctx, err, fabric.NotExist, fabric.Precondition, fabric.IsDir, fabric.NotDir)
	}
	return dirs, nil
}
