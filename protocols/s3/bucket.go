package s3

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/valyala/fasthttp"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/backend"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/s3/internal/policy"
)

// Attributes of a bucket that grant nothing, kept on its root directory.
const (
	creatorXattr = "user.spokefs.s3.acl" // an auth.ACL, of which only Owner is used
	tagsXattr    = "user.spokefs.s3.tags"
)

// ListBuckets implements backend.Backend.
func (s *store) ListBuckets(ctx context.Context, in s3response.ListBucketsInput) (s3response.ListAllMyBucketsResult, error) {
	out := s3response.ListAllMyBucketsResult{Owner: s3response.CanonicalUser{ID: in.Owner, DisplayName: in.Owner}, Prefix: in.Prefix}
	for _, name := range s.portals.Names() {
		if !strings.HasPrefix(name, in.Prefix) || name <= in.ContinuationToken {
			continue
		}
		v, err := s.open(ctx, name)
		if err == nil && v.mustOwn(ctx, v.Root()) != nil { // others' private buckets are not shown
			_, err = s.authorize(ctx, name, need{action: policy.GetLocation})
		}
		if isUnavailable(err) {
			return out, err
		}
		if err != nil {
			continue // not for this caller
		}
		if len(out.Buckets.Bucket) == int(in.MaxBuckets) {
			out.ContinuationToken = out.Buckets.Bucket[len(out.Buckets.Bucket)-1].Name
			break
		}
		a, err := v.Stat(ctx, v.Root())
		if err != nil {
			return out, failed(ctx, err)
		}
		out.Buckets.Bucket = append(out.Buckets.Bucket, s3response.ListAllMyBucketsEntry{Name: name, CreationDate: s3Time(a.Btime)})
	}
	return out, nil
}

// s3Time returns a file's time as S3 shows it, in whole seconds.
func s3Time(t fabric.Time) time.Time { return time.Unix(0, int64(t)).UTC().Truncate(time.Second) }

// HeadBucket implements backend.Backend.
func (s *store) HeadBucket(ctx context.Context, in *s3.HeadBucketInput) (*s3.HeadBucketOutput, error) {
	if _, err := s.authorize(ctx, str(in.Bucket), need{action: policy.ListBucket}); err != nil {
		return nil, err
	}
	return &s3.HeadBucketOutput{}, nil
}

// CreateBucket implements backend.Backend. ACLs are on in the new bucket, unless the request turns them off.
func (s *store) CreateBucket(ctx context.Context, in *s3.CreateBucketInput, creator []byte) error {
	name, ownership := str(in.Bucket), str(header(ctx, "X-Amz-Object-Ownership"))
	acl, err := cannedACL(requestedACL(ctx))
	var tags map[string]string
	if c := in.CreateBucketConfiguration; err == nil && c != nil {
		tags, err = backend.ParseCreateBucketTags(c.Tags)
	}
	switch k, ok := s.keyFor(ctx, name); {
	case s.buckets == nil || !k.reaches(s.buckets.Tenant(), s.buckets.Namespace()) || !ok || k.Access == "" || k.narrowed():
		return errDenied
	case err != nil:
	case strings.Contains(name, "."): // valid in S3, but not as the name of a portal
		err = s3err.GetBucketErr(s3err.ErrInvalidBucketName, name)
	case acl != aclPrivate && ownership == string(types.ObjectOwnershipBucketOwnerEnforced):
		err = s3err.GetAPIError(s3err.ErrInvalidBucketAclWithObjectOwnership)
	}
	if err != nil {
		return err
	}
	created := s.buckets.CreateBucket(ctx, strings.Clone(name), cred(ctx))
	v, err := s.open(ctx, name)
	switch exists := errors.Is(created, fabric.Exist); {
	case exists && err == nil && v.mustOwn(ctx, v.Root()) == nil:
		return s3err.GetBucketErr(s3err.ErrBucketAlreadyOwnedByYou, name)
	case exists:
		return s3err.GetBucketErr(s3err.ErrBucketAlreadyExists, name)
	case created != nil || err != nil:
		return cmp.Or(failed(ctx, created), err)
	}
	err = cmp.Or(v.storeSetting(ctx, settingOwnership, ownership),
		failed(ctx, v.asRoot().SetXattr(ctx, v.Root(), creatorXattr, creator, fabric.XattrAny)))
	if err == nil && acl != aclPrivate {
		err = v.storeSetting(ctx, settingACL, acl)
	}
	if err == nil && len(tags) > 0 {
		err = v.save(ctx, v.Root(), tagsXattr, tags)
	}
	return err
}

// makesBucketsOf reports whether the store can make and remove the buckets of a tenant, or those without one.
func (s *store) makesBucketsOf(tenant string) bool {
	return s.buckets != nil && s.buckets.Tenant() == tenant
}

// DeleteBucket implements backend.Backend.
func (s *store) DeleteBucket(ctx context.Context, bucket string) error {
	v, err := s.authorize(ctx, bucket, need{action: policy.DeleteWholeBucket})
	if err != nil {
		return err
	}
	if !s.makesBucketsOf(v.portal.Policy().Tenant) || v.portal.Policy().ReadOnly {
		return errDenied
	}
	v = v.asRoot() // a listing leaves out what the caller cannot read
	page, err := v.list(ctx, listing{max: 1})
	if err != nil {
		return err
	}
	if len(page.objects) > 0 {
		return s3err.GetBucketErr(s3err.ErrBucketNotEmpty, bucket)
	}
	if err := v.removeEmptied(ctx, v.Root()); err != nil {
		return failed(ctx, err)
	}
	return failed(ctx, s.buckets.DeleteBucket(ctx, strings.Clone(bucket)))
}

// creator returns the access key that created the bucket, or "" if the operator did.
func (v *view) creator(ctx context.Context) (string, error) {
	var acl auth.ACL
	_, err := v.load(ctx, v.Root(), creatorXattr, &acl)
	return acl.Owner, err
}

// gatewayReads has the actions of the reads that the gateway answers by itself, or with a method that it also calls
// for its own purposes. The key is the query parameter.
var gatewayReads = map[string]policy.Action{
	"location": policy.GetLocation, "versioning": policy.GetVersioning, "cors": policy.GetCORS, "ownershipControls": policy.GetOwnership,
}

// GetBucketAcl implements backend.Backend. The gateway asks for it with every request, after checking the
// signature. The answer has no grants, so that the gateway admits no anonymous request by itself.
func (s *store) GetBucketAcl(ctx context.Context, in *s3.GetBucketAclInput) ([]byte, error) {
	v, err := s.open(ctx, str(in.Bucket))
	if err != nil {
		return nil, err
	}
	if request, ok := ctx.(*fasthttp.RequestCtx); ok && request.IsGet() {
		for param, action := range gatewayReads {
			if request.QueryArgs().Has(param) {
				if _, err := s.authorize(ctx, v.bucket, need{action: action}); err != nil {
					return nil, err
				}
			}
		}
	}
	if header(ctx, "X-Amz-Expected-Bucket-Owner") == nil {
		return nil, nil
	}
	owner, err := v.creator(ctx)
	if err != nil {
		return nil, err
	}
	return json.Marshal(auth.ACL{Owner: owner})
}

// spokefs has none of the following configurations, and each method reports its absence.

// GetBucketVersioning implements backend.Backend.
func (s *store) GetBucketVersioning(ctx context.Context, bucket string) (s3response.GetBucketVersioningOutput, error) {
	_, err := s.open(ctx, bucket)
	return s3response.GetBucketVersioningOutput{}, err
}

// GetBucketWebsite implements backend.Backend.
func (s *store) GetBucketWebsite(ctx context.Context, bucket string) ([]byte, error) {
	if _, err := s.open(ctx, bucket); err != nil {
		return nil, err
	}
	return nil, s3err.GetBucketErr(s3err.ErrNoSuchWebsiteConfiguration, bucket)
}

// GetObjectLockConfiguration implements backend.Backend.
func (s *store) GetObjectLockConfiguration(ctx context.Context, bucket string) ([]byte, error) {
	if _, err := s.open(ctx, bucket); err != nil {
		return nil, err
	}
	return nil, s3err.GetBucketErr(s3err.ErrObjectLockConfigurationNotFound, bucket)
}

// GetBucketTagging implements backend.Backend.
func (s *store) GetBucketTagging(ctx context.Context, bucket string) (map[string]string, error) {
	v, err := s.authorize(ctx, bucket, need{action: policy.GetBucketTagging})
	if err != nil {
		return nil, err
	}
	var tags map[string]string
	ok, err := v.load(ctx, v.Root(), tagsXattr, &tags)
	if err == nil && !ok {
		err = s3err.GetBucketErr(s3err.ErrBucketTaggingNotFound, bucket)
	}
	return tags, err
}

// PutBucketTagging implements backend.Backend; nil removes the tags.
func (s *store) PutBucketTagging(ctx context.Context, bucket string, tags map[string]string) error {
	v, err := s.authorize(ctx, bucket, need{action: policy.PutBucketTagging})
	if err != nil {
		return err
	}
	if shown, ok := tags[versionsTag]; ok && !shownSnapshots(shown).isValid() {
		return s3err.APIError{Code: "InvalidTag", HTTPStatusCode: http.StatusBadRequest,
			Description: "The tag " + versionsTag + " must be all, manual or none."}
	}
	if tags != nil {
		return v.save(ctx, v.Root(), tagsXattr, tags)
	}
	if err := v.RemoveXattr(ctx, v.Root(), tagsXattr); err != nil && !errors.Is(err, fabric.NoXattr) {
		return failed(ctx, err)
	}
	return nil
}

// DeleteBucketTagging implements backend.Backend.
func (s *store) DeleteBucketTagging(ctx context.Context, bucket string) error {
	return s.PutBucketTagging(ctx, bucket, nil)
}

// atObject calls use with the inode and metadata of an object, again if the object is replaced meanwhile.
func (s *store) atObject(
	ctx context.Context, bucket string, action policy.Action, key, version string, use func(*view, fabric.Ino, meta) error,
) error {
	v, err := s.authorizeObject(ctx, bucket, action, key, version)
	if err != nil {
		return err
	}
	_, err = atKey(ctx, v, key, func(a fabric.Attr) (m meta, err error) {
		if _, err := v.load(ctx, a.Ino, metaXattr, &m); err != nil {
			return m, err
		}
		return m, use(v, a.Ino, m)
	})
	return err
}

// PutObjectTagging implements backend.Backend.
func (s *store) PutObjectTagging(ctx context.Context, bucket, key, version string, tags map[string]string) error {
	return s.setTags(ctx, bucket, policy.PutObjectTagging, key, version, tags)
}

func (s *store) setTags(ctx context.Context, bucket string, action policy.Action, key, version string, tags map[string]string) error {
	return s.atObject(ctx, bucket, action, key, version, func(v *view, ino fabric.Ino, m meta) error {
		m.Tags = tags
		return v.save(ctx, ino, metaXattr, m)
	})
}

// DeleteObjectTagging implements backend.Backend.
func (s *store) DeleteObjectTagging(ctx context.Context, bucket, key, version string) error {
	return s.setTags(ctx, bucket, policy.DeleteObjectTagging, key, version, nil)
}
