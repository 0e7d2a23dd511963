package s3

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"

	"github.com/versity/versitygw/s3err"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/s3/internal/policy"
)

// A bucket's settings are extended attributes of its root directory, so every site has the same ones. They are in
// the trusted namespace, which only root can write through a mount. See docs/internals/formats/s3-settings.md.

// settingKind names one of a bucket's settings.
type settingKind string

const (
	settingPolicy    settingKind = "policy"
	settingCORS      settingKind = "cors"
	settingLifecycle settingKind = "lifecycle"
	settingACL       settingKind = "acl"
	settingOwnership settingKind = "ownership"
	settingBlock     settingKind = "public-access-block"
)

const (
	settingPrefix  = "trusted.spokefs.s3."
	settingVersion = 1
	// maxSetting bounds a setting's document, in bytes. All attributes of a directory share fabric.MaxXattrs.
	maxSetting = 20 << 10
)

// setting is a document, and the user who stored it.
type setting struct {
	Version  int    `json:"version"`
	UID      uint32 `json:"uid"`
	GID      uint32 `json:"gid"`
	Document string `json:"document"`
}

func (s setting) encode() []byte {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false) // it would make XML several times as long
	e.Encode(s)            // strings and numbers cannot fail
	return b.Bytes()
}

// settingXattr has the bucket's name, because several portals can show one directory.
func (v *view) settingXattr(kind settingKind) string {
	return settingPrefix + string(kind) + "." + v.bucket
}

// unreadable is the error of a setting that is damaged or was written by a later version. Ignoring it could admit
// requests that it denies.
func unreadable(kind settingKind) error {
	return s3err.APIError{Code: "AccessDenied", HTTPStatusCode: http.StatusForbidden,
		Description: fmt.Sprintf("This node cannot read the bucket's %s setting. The bucket's owner can replace it.", kind)}
}

// setting reads a setting. Its Version is 0 if the bucket has none.
func (v *view) setting(ctx context.Context, kind settingKind) (s setting, err error) {
	p, ok, err := v.xattr(ctx, v.Root(), v.settingXattr(kind))
	if ok && (json.Unmarshal(p, &s) != nil || s.Version != settingVersion) {
		return setting{}, unreadable(kind)
	}
	return s, err
}

// document returns the document of a setting, or missing if the bucket has none.
func (v *view) document(ctx context.Context, kind settingKind, missing error) ([]byte, error) {
	s, err := v.setting(ctx, kind)
	if err == nil && s.Document == "" {
		return nil, missing
	}
	return []byte(s.Document), err
}

// putSetting stores a setting that every site must honour.
func (s *store) putSetting(ctx context.Context, v *view, kind settingKind, document []byte) error {
	if len(document) > maxSetting {
		return s3err.GetMaxMessageLengthExceeded(maxSetting)
	}
	return v.storeSetting(ctx, kind, string(document))
}

// storeSetting stores a setting in the caller's name.
func (v *view) storeSetting(ctx context.Context, kind settingKind, document string) error {
	value := setting{settingVersion, v.who.UID, v.who.GID, document}.encode()
	return failed(ctx, v.asRoot().SetXattr(ctx, v.Root(), v.settingXattr(kind), value, fabric.XattrAny))
}

// deleteSetting removes a setting, if the bucket has it.
func (s *store) deleteSetting(ctx context.Context, bucket string, action policy.Action, kind settingKind) error {
	v, err := s.authorize(ctx, bucket, need{action: action})
	if err != nil {
		return err
	}
	if err := v.asRoot().RemoveXattr(ctx, v.Root(), v.settingXattr(kind)); !errors.Is(err, fabric.NoXattr) {
		return failed(ctx, err)
	}
	return nil
}

// storedPolicy is a bucket's policy, if it has one, and the setting that it was parsed from.
type storedPolicy struct {
	*policy.Policy
	author setting
}

// policyCache has the policy that was last parsed for each bucket. It saves the parsing, never the read.
type policyCache struct{ byBucket sync.Map }

func (s *store) policyOf(ctx context.Context, v *view) (storedPolicy, error) {
	stored, err := v.setting(ctx, settingPolicy)
	if err != nil || stored.Version == 0 {
		return storedPolicy{}, err
	}
	if cached, ok := s.policies.byBucket.Load(v.bucket); ok && cached.(storedPolicy).author == stored {
		return cached.(storedPolicy), nil
	}
	p, err := policy.Parse([]byte(stored.Document), v.bucket)
	if err != nil {
		return storedPolicy{}, unreadable(settingPolicy)
	}
	s.policies.byBucket.Store(v.bucket, storedPolicy{p, stored})
	return storedPolicy{p, stored}, nil
}

// GetBucketPolicy implements backend.Backend. The gateway also asks for it to decide on the anonymous requests that
// front.dispatch has not let through, and must then find none.
func (s *store) GetBucketPolicy(ctx context.Context, bucket string) ([]byte, error) {
	missing := s3err.GetBucketErr(s3err.ErrNoSuchBucketPolicy, bucket)
	if account(ctx).Access == "" {
		if _, err := s.open(ctx, bucket); err != nil {
			return nil, err
		}
		return nil, missing
	}
	v, err := s.authorize(ctx, bucket, need{action: policy.GetPolicy})
	if err != nil {
		return nil, err
	}
	return v.document(ctx, settingPolicy, missing)
}

// PutBucketPolicy implements backend.Backend. The gateway has checked that the principals are keys.
func (s *store) PutBucketPolicy(ctx context.Context, bucket string, document []byte) error {
	v, err := s.authorize(ctx, bucket, need{action: policy.PutPolicy})
	if err != nil {
		return err
	}
	p, err := policy.Parse(document, bucket)
	if refusal, ok := errors.AsType[*policy.Error](err); ok && refusal.Unsupported {
		return outsideSubset("bucket policies", refusal.Reason)
	} else if err != nil {
		return s3err.APIError{Code: "MalformedPolicy", Description: err.Error(), HTTPStatusCode: http.StatusBadRequest}
	}
	block, err := v.publicAccessBlock(ctx)
	if err != nil {
		return err
	}
	if block.BlockPublicPolicy && p.Public() {
		return errDenied
	}
	return s.putSetting(ctx, v, settingPolicy, document)
}

func outsideSubset(of, what string) error {
	err := s3err.GetAPIError(s3err.ErrNotImplemented)
	err.Description = "In " + of + ", spokefs does not implement " + what + "."
	return err
}

// DeleteBucketPolicy implements backend.Backend.
func (s *store) DeleteBucketPolicy(ctx context.Context, bucket string) error {
	return s.deleteSetting(ctx, bucket, policy.DeletePolicy, settingPolicy)
}

// GetBucketCors implements backend.Backend. The gateway asks for it with every request that has an origin, so a
// client's own request for it is authorized in GetBucketAcl.
func (s *store) GetBucketCors(ctx context.Context, bucket string) ([]byte, error) {
	v, err := s.open(ctx, bucket)
	if err != nil {
		return nil, err
	}
	return v.document(ctx, settingCORS, s3err.GetBucketErr(s3err.ErrNoSuchCORSConfiguration, bucket))
}

// PutBucketCors implements backend.Backend. The gateway has validated the document.
func (s *store) PutBucketCors(ctx context.Context, bucket string, document []byte) error {
	v, err := s.authorize(ctx, bucket, need{action: policy.PutCORS})
	if err != nil {
		return err
	}
	return s.putSetting(ctx, v, settingCORS, document)
}

// DeleteBucketCors implements backend.Backend.
func (s *store) DeleteBucketCors(ctx context.Context, bucket string) error {
	return s.deleteSetting(ctx, bucket, policy.PutCORS, settingCORS)
}
