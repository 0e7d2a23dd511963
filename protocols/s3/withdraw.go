package s3

import (
	"context"
	"slices"
	"time"

	"github.com/versity/versitygw/auth"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/s3/internal/policy"
)

// An upload or download can outlast what allowed it. Its key and its portal are checked at every call of the file
// system. The bucket's policy and ACLs must be read, so they are checked before an upload becomes an object, and now
// and then during a download.

// recheckEvery is how often a download looks at the bucket's policy and ACLs.
const recheckEvery = time.Second

// permit returns the fabric.Cred.Permit of a request that was made with a key, which is zero for an anonymous one.
func (s *store) permit(key Key, bucket string) func(*fabric.Policy) bool {
	return func(p *fabric.Policy) bool {
		if !p.Allows("s3") {
			return false
		}
		if key.Access == "" {
			return true
		}
		now, ok := s.keys.Key(key.Access)
		return ok && now.reaches(p.Tenant, p.Namespace) && now.covers(&key) &&
			(len(now.Buckets) == 0 || slices.Contains(now.Buckets, bucket)) && (now.Expires.IsZero() || time.Now().Before(now.Expires))
	}
}

// covers reports whether a key may do in a bucket what an earlier version of it could.
func (k *Key) covers(old *Key) bool {
	return k.Secret == old.Secret && k.UID == old.UID && k.GID == old.GID && slices.Equal(k.Groups, old.Groups) &&
		(!k.ReadOnly || old.ReadOnly) && (k.Prefix == "" || k.Prefix == old.Prefix)
}

// reauthorize returns errDenied if the view's request would be refused now. object is the one that it reads, or nil.
// Other errors are left to the request's own calls, and decided is false then.
func (v *view) reauthorize(ctx context.Context, object *fabric.Attr) (decided bool, _ error) {
	if _, lapsed := v.portal.Lapsed(); lapsed { // it would wait for the hub
		return false, nil
	}
	now, err := v.store.authorize(ctx, v.bucket, v.need)
	if err == nil && object != nil {
		err = now.checkACL(ctx, object, nil)
	}
	if err == error(errDenied) || err == nil && now.who.UID != v.who.UID {
		return true, errDenied
	}
	return err == nil, nil
}

// keptRequest is a context with what policies can ask about a request whose handler has returned.
type keptRequest struct {
	context.Context
	caller     auth.Account
	conditions map[string]string
}

// recheckedDuring makes a body fail once its request would be refused. request is valid only during the call.
func (b *body) recheckedDuring(request context.Context, v *view, object fabric.Attr) *body {
	if b.end-b.off <= bodyPiece { // it is read at once
		return b
	}
	kept := &keptRequest{b.ctx, account(request), map[string]string{}}
	for _, name := range []string{policy.SourceIP, policy.SecureTransport, policy.Referer, policy.Delimiter, policy.CannedACL} {
		kept.conditions[name], _ = conditionValue(request, name)
	}
	checked := time.Now()
	b.recheck = func() error {
		if time.Since(checked) < recheckEvery {
			return nil
		}
		decided, err := v.reauthorize(kept, &object)
		if decided && err == nil {
			checked = time.Now()
		}
		return err
	}
	return b
}

// checkAllowed returns an error once the body may not be sent any more.
func (b *body) checkAllowed() error {
	if b.recheck == nil {
		return nil
	}
	return b.recheck()
}
