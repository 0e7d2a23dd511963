package s3

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"net/http"
	"slices"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/valyala/fasthttp"
	"github.com/versity/versitygw/s3err"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/s3/internal/policy"
)

// ACLs are off in a bucket until its ownership controls turn them on. Then they decide what everyone but the bucket's
// owner and root may read, within the files' mode bits.

// The ACLs that a bucket or object can have.
const (
	aclDisabled      = ""
	aclPrivate       = "private"
	aclPublicRead    = "public-read"
	aclAuthenticated = "authenticated-read"
)

// objectACLXattr holds the name of an object's ACL, unless that is private.
const objectACLXattr = "trusted.spokefs.s3.acl"

// aclGroups has the group that each ACL lets read.
var aclGroups = map[string]string{
	aclPublicRead:    "http://acs.amazonaws.com/groups/global/AllUsers",
	aclAuthenticated: "http://acs.amazonaws.com/groups/global/AuthenticatedUsers",
}

// requestedACLKey is the user value with the ACL of a request that does not have it in a header or its query.
type requestedACLKey struct{}

// requestedACL returns the canned ACL that a request names, or "".
func requestedACL(ctx context.Context) string {
	if acl, ok := ctx.Value(requestedACLKey{}).(string); ok {
		return acl
	}
	if request, ok := ctx.(*fasthttp.RequestCtx); ok {
		return cmp.Or(string(request.Request.Header.Peek("X-Amz-Acl")), queryValue(request.QueryArgs(), "x-amz-acl"))
	}
	return ""
}

// cannedACL returns the ACL that is stored for a canned one.
func cannedACL(name string) (string, error) {
	switch {
	case name == "" || slices.Contains(ownerOnlyACLs, name):
		return aclPrivate, nil
	case aclGroups[name] != "":
		return name, nil
	case slices.Contains(refusedACLs, name):
		return "", outsideSubset("ACLs", name)
	}
	return "", s3err.GetInvalidArgumentErr(s3err.InvalidArgCannedAcl, name)
}

// ownership returns the bucket's ownership controls, or "" if they have been deleted.
func (v *view) ownership(ctx context.Context) (types.ObjectOwnership, error) {
	s, err := v.setting(ctx, settingOwnership)
	if s.Version == 0 {
		return types.ObjectOwnershipBucketOwnerEnforced, err
	}
	return types.ObjectOwnership(s.Document), err
}

// bucketACL returns the bucket's ACL, or aclDisabled.
func (v *view) bucketACL(ctx context.Context) (string, error) {
	if o, err := v.ownership(ctx); err != nil || o == types.ObjectOwnershipBucketOwnerEnforced {
		return aclDisabled, err
	}
	s, err := v.setting(ctx, settingACL)
	return cmp.Or(s.Document, aclPrivate), err
}

func (v *view) objectACL(ctx context.Context, ino fabric.Ino) (string, error) {
	p, _, err := v.xattr(ctx, ino, objectACLXattr)
	return cmp.Or(string(p), aclPrivate), err
}

// setObjectACL stores an ACL that mayGrant has accepted.
func (v *view) setObjectACL(ctx context.Context, ino fabric.Ino, acl string) error {
	now, err := v.objectACL(ctx, ino)
	if err != nil || now == cmp.Or(acl, aclPrivate) {
		return err
	}
	if err := v.mustOwn(ctx, ino); err != nil {
		return err
	}
	if aclGroups[acl] != "" {
		err = v.asRoot().SetXattr(ctx, ino, objectACLXattr, []byte(acl), fabric.XattrAny)
	} else if err = v.asRoot().RemoveXattr(ctx, ino, objectACLXattr); errors.Is(err, fabric.NoXattr) {
		return nil
	}
	return failed(ctx, err)
}

// mayGrant checks that the caller may open something in the bucket to a group.
func (v *view) mayGrant(ctx context.Context) error {
	if v.key.narrowed() {
		return errDenied
	}
	if acl, err := v.bucketACL(ctx); err != nil || acl == aclDisabled {
		return cmp.Or[error](err, s3err.GetAPIError(s3err.ErrAclNotSupported))
	}
	block, err := v.publicAccessBlock(ctx)
	if err == nil && block.BlockPublicAcls {
		return errDenied
	}
	return err
}

// aclForNew checks the canned ACL of an object that is being written. It returns "" for a private one.
func (s *store) aclForNew(ctx context.Context, bucket, key, name string) (string, error) {
	acl, err := cannedACL(name)
	if err != nil || acl == aclPrivate {
		return "", err
	}
	v, err := s.authorize(ctx, bucket, need{action: policy.PutObjectACL, key: key})
	if err != nil {
		return "", err
	}
	return acl, v.mayGrant(ctx)
}

// aclDocument is an ACL in XML.
type aclDocument struct {
	XMLName xml.Name `xml:"AccessControlPolicy"`
	Xmlns   string   `xml:"xmlns,attr"`
	Owner   grantee
	Grants  []grant `xml:"AccessControlList>Grant"`
}

type grant struct {
	Grantee    grantee
	Permission string
}

type grantee struct {
	Schema       string `xml:"xmlns:xsi,attr,omitempty"`
	Type         string `xml:"xsi:type,attr,omitempty"`
	ID           string `xml:",omitempty"`
	DisplayName  string `xml:",omitempty"`
	EmailAddress string `xml:",omitempty"`
	URI          string `xml:",omitempty"`
}

const s3Namespace = "http://s3.amazonaws.com/doc/2006-03-01/"

func describeACL(acl, owner string) aclDocument {
	const schema = "http://www.w3.org/2001/XMLSchema-instance"
	d := aclDocument{Xmlns: s3Namespace, Owner: grantee{ID: owner, DisplayName: owner}}
	if group := aclGroups[acl]; group != "" {
		d.Grants = append(d.Grants, grant{grantee{Schema: schema, Type: "Group", URI: group}, "READ"})
	}
	d.Grants = append(d.Grants, grant{grantee{Schema: schema, Type: "CanonicalUser", ID: owner, DisplayName: owner}, "FULL_CONTROL"})
	return d
}

// parseACL returns the ACL that a PUT gives by name or as a document. A document must equal a canned ACL.
func parseACL(name string, body []byte, owner string) (string, error) {
	switch {
	case name == "" && len(body) == 0:
		return "", s3err.GetAPIError(s3err.ErrMissingSecurityHeader)
	case len(body) == 0:
		return cannedACL(name)
	case name != "":
		return "", s3err.GetAPIError(s3err.ErrUnexpectedContent)
	}
	var d aclDocument
	if xml.Unmarshal(body, &d) != nil {
		return "", s3err.GetAPIError(s3err.ErrMalformedACL)
	}
	if d.Owner.ID != "" && d.Owner.ID != owner {
		return "", outsideSubset("ACLs", "a change of the owner")
	}
	for _, acl := range []string{aclPrivate, aclPublicRead, aclAuthenticated} {
		if want := describeACL(acl, owner).Grants; hasGrants(d.Grants, want) && hasGrants(want, d.Grants) {
			return acl, nil
		}
	}
	return "", outsideSubset("ACLs", "grants other than those of private, public-read and authenticated-read")
}

func hasGrants(all, wanted []grant) bool {
	return !slices.ContainsFunc(wanted, func(w grant) bool {
		return !slices.ContainsFunc(all, func(g grant) bool {
			return g.Permission == w.Permission && g.Grantee.ID == w.Grantee.ID && g.Grantee.URI == w.Grantee.URI
		})
	})
}

func (s *store) getBucketACL(ctx context.Context, r resource) (any, error) {
	v, err := s.authorize(ctx, r.bucket, need{action: policy.GetBucketACL})
	if err != nil {
		return nil, err
	}
	acl, err := v.bucketACL(ctx)
	if err != nil {
		return nil, err
	}
	owner, err := v.creator(ctx)
	return describeACL(acl, cmp.Or(owner, v.key.Access)), err
}

func (s *store) putBucketACL(ctx context.Context, r resource) (any, error) {
	v, err := s.authorize(ctx, r.bucket, need{action: policy.PutBucketACL})
	if err != nil {
		return nil, err
	}
	owner, err := v.creator(ctx)
	if err != nil {
		return nil, err
	}
	acl, err := parseACL(requestedACL(ctx), r.body, cmp.Or(owner, v.key.Access))
	if err != nil {
		return nil, err
	}
	if now, err := v.bucketACL(ctx); err != nil || now == aclDisabled {
		return nil, cmp.Or[error](err, s3err.GetAPIError(s3err.ErrAclNotSupported))
	}
	if acl != aclPrivate {
		if err := v.mayGrant(ctx); err != nil {
			return nil, err
		}
	}
	return nil, s.putSetting(ctx, v, settingACL, []byte(acl))
}

// getObjectACL shows the caller as the owner: files belong to users, which S3 has no names for.
func (s *store) getObjectACL(ctx context.Context, r resource) (out any, err error) {
	err = s.atObject(ctx, r.bucket, policy.GetObjectACL, r.key, r.version, func(v *view, ino fabric.Ino, _ meta) error {
		acl, err := v.bucketACL(ctx)
		if err == nil && acl != aclDisabled {
			acl, err = v.objectACL(ctx, ino)
		}
		out = describeACL(acl, v.key.Access)
		return err
	})
	return out, err
}

func (s *store) putObjectACL(ctx context.Context, r resource) (any, error) {
	return nil, s.atObject(ctx, r.bucket, policy.PutObjectACL, r.key, r.version, func(v *view, ino fabric.Ino, _ meta) error {
		acl, err := parseACL(requestedACL(ctx), r.body, v.key.Access)
		if err == nil && acl != aclPrivate {
			err = v.mayGrant(ctx)
		}
		if err != nil {
			return err
		}
		return v.setObjectACL(ctx, ino, acl)
	})
}

// GetBucketOwnershipControls implements backend.Backend. A client's request for it is authorized in GetBucketAcl.
func (s *store) GetBucketOwnershipControls(ctx context.Context, bucket string) (types.ObjectOwnership, error) {
	v, err := s.open(ctx, bucket)
	if err != nil {
		return "", err
	}
	o, err := v.ownership(ctx)
	if err == nil && o == "" {
		err = s3err.GetBucketErr(s3err.ErrOwnershipControlsNotFound, bucket)
	}
	return o, err
}

// PutBucketOwnershipControls implements backend.Backend. It only turns ACLs on or off: a file belongs to its writer.
func (s *store) PutBucketOwnershipControls(ctx context.Context, bucket string, o types.ObjectOwnership) error {
	v, err := s.authorize(ctx, bucket, need{action: policy.PutOwnership})
	if err != nil {
		return err
	}
	if o == types.ObjectOwnershipBucketOwnerEnforced {
		if acl, err := v.setting(ctx, settingACL); err == nil && aclGroups[acl.Document] != "" {
			return s3err.GetAPIError(s3err.ErrInvalidBucketAclWithObjectOwnership)
		}
	}
	return s.putSetting(ctx, v, settingOwnership, []byte(o))
}

// DeleteBucketOwnershipControls implements backend.Backend. As in S3, it turns ACLs on.
func (s *store) DeleteBucketOwnershipControls(ctx context.Context, bucket string) error {
	return s.PutBucketOwnershipControls(ctx, bucket, "")
}

// publicAccessBlock keeps a bucket from being opened to everyone.
type publicAccessBlock struct {
	XMLName               xml.Name `xml:"PublicAccessBlockConfiguration"`
	BlockPublicAcls       bool
	IgnorePublicAcls      bool
	BlockPublicPolicy     bool
	RestrictPublicBuckets bool
}

func (v *view) publicAccessBlock(ctx context.Context) (b publicAccessBlock, err error) {
	s, err := v.setting(ctx, settingBlock)
	if s.Version != 0 && xml.Unmarshal([]byte(s.Document), &b) != nil {
		return b, unreadable(settingBlock)
	}
	return b, err
}

func (s *store) getPublicAccessBlock(ctx context.Context, r resource) (any, error) {
	v, err := s.authorize(ctx, r.bucket, need{action: policy.GetPublicAccess})
	if err != nil {
		return nil, err
	}
	return v.document(ctx, settingBlock, s3err.APIError{Code: "NoSuchPublicAccessBlockConfiguration",
		Description: "The bucket has no public access block.", HTTPStatusCode: http.StatusNotFound})
}

func (s *store) putPublicAccessBlock(ctx context.Context, r resource) (any, error) {
	v, err := s.authorize(ctx, r.bucket, need{action: policy.PutPublicAccess})
	if err != nil {
		return nil, err
	}
	var b publicAccessBlock
	if xml.Unmarshal(r.body, &b) != nil {
		return nil, s3err.GetAPIError(s3err.ErrMalformedXML)
	}
	document, _ := xml.Marshal(b) // booleans cannot fail
	return nil, s.putSetting(ctx, v, settingBlock, document)
}

func (s *store) deletePublicAccessBlock(ctx context.Context, r resource) (any, error) {
	return nil, s.deleteSetting(ctx, r.bucket, policy.PutPublicAccess, settingBlock)
}

// policyStatus says whether a bucket is open to everyone.
type policyStatus struct {
	XMLName  xml.Name `xml:"PolicyStatus"`
	IsPublic bool
}

// getPolicyStatus takes the bucket's ACL into account too, since that is the other way to open it.
func (s *store) getPolicyStatus(ctx context.Context, r resource) (any, error) {
	v, err := s.authorize(ctx, r.bucket, need{action: policy.GetPolicy})
	if err != nil {
		return nil, err
	}
	p, err := s.policyOf(ctx, v)
	if err != nil {
		return nil, err
	}
	acl, err := v.bucketACL(ctx)
	return policyStatus{IsPublic: p.Public() || aclGroups[acl] != ""}, err
}
