package s3

import (
	"cmp"
	"context"
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"
	"github.com/versity/versitygw/s3err"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/s3/internal/policy"
)

// A request passes three checks in turn: the limits of its key, the bucket's policy and ACLs, and the files' mode
// bits. store.authorize makes the first two, and returns the view that makes the third.

var errDenied = s3err.GetAPIError(s3err.ErrAccessDenied)

// need is what a request asks for.
type need struct {
	action policy.Action
	// key is that of the object, or the prefix of a listing.
	key string
	// past is set if the request names a version in a snapshot.
	past bool
	// narrower lists further actions that describe the request. The policy must not deny them.
	narrower []policy.Action
}

// versionActions gives the narrower action of a request that names any version, also the current one.
var versionActions = map[policy.Action]policy.Action{
	policy.GetAttributes: policy.GetVersionAttributes, policy.GetObjectACL: policy.GetVersionACL,
	policy.PutObjectACL: policy.PutVersionACL, policy.PutObjectTagging: policy.PutVersionTagging,
	policy.DeleteObject: policy.DeleteVersion, policy.DeleteObjectTagging: policy.DeleteVersionTagging,
}

// pastActions gives the action that takes the place of another in a snapshot.
var pastActions = map[policy.Action]policy.Action{
	policy.GetObject: policy.GetObjectVersion, policy.GetObjectTagging: policy.GetObjectVersionTagging,
	policy.ListBucket: policy.ListVersions,
}

// liveKey takes the segments ".snapshot/NAME" out of a key or prefix, so that rules about a key also hold for its
// past. inner reports that they were below the bucket's root, where they follow a directory through renames.
func liveKey(key string) (live string, past, inner bool) {
	before, rest, past := strings.Cut("/"+key, "/"+fabric.SnapshotDir+"/")
	if !past {
		return key, false, false
	}
	_, rest, _ = strings.Cut(rest, "/")
	return (before + "/" + rest)[1:], true, before != ""
}

// narrowed reports whether the key has less than its user's rights. Such a key cannot grant access to others.
func (k *Key) narrowed() bool { return k.ReadOnly || k.Prefix != "" || !k.Expires.IsZero() }

// permits checks a request against the limits of its key. Listings are also confined by listing.within.
func (k *Key) permits(n need) error {
	if k.ReadOnly && n.action.Writes() || k.narrowed() && (n.action.OwnerOnly() || n.action == policy.GetPolicy) {
		return errDenied
	}
	if k.Prefix == "" {
		return nil
	}
	key, past, inner := liveKey(n.key)
	lists := n.action == policy.ListBucket || n.action == policy.ListVersions || n.action == policy.ListUploads
	switch {
	case inner:
	case lists && !past && strings.HasPrefix(k.Prefix, key), n.action == policy.GetLocation, n.action == policy.GetVersioning:
		return nil
	case (lists || n.action.OnObject()) && strings.HasPrefix(key, k.Prefix):
		return nil
	case n.action == policy.PutObject && !past && strings.HasSuffix(key, "/") && strings.HasPrefix(k.Prefix, key):
		return nil // pyarrow creates the directories above its own; see view.putDir
	case n.action == policy.GetObject && strings.HasPrefix(k.Prefix, strings.TrimSuffix(key, "/")+"/"):
		return s3err.GetAPIError(s3err.ErrNoSuchKey) // clients ask whether the directories above their own are objects
	}
	return errDenied
}

// authorize returns the view with which a request is carried out, if its key and the bucket's settings allow it.
func (s *store) authorize(ctx context.Context, bucket string, n need) (*view, error) {
	v, err := s.open(ctx, bucket)
	if err != nil {
		return nil, err
	}
	n.key = strings.Clone(n.key)
	v.store, v.need = s, n
	if err := v.key.permits(n); err != nil {
		return nil, err
	}
	if n.action.OwnerOnly() || n.action == policy.GetPolicy {
		switch err := v.mustOwn(ctx, v.Root()); {
		case err == nil && (n.action == policy.GetPolicy || n.action == policy.PutPolicy || n.action == policy.DeletePolicy):
			return v, nil // no policy locks the owner out
		case err != nil && (n.action.OwnerOnly() || err != error(errDenied)):
			return nil, err
		}
	}
	if n.action.OnObject() || n.action == policy.ListBucket || n.action == policy.ListVersions {
		if err := v.checkInner(ctx, v.Root(), n.key); err != nil { // other portals may show the same directory
			return nil, failed(ctx, err)
		}
	}
	p, err := s.policyOf(ctx, v)
	if err != nil {
		return nil, err
	}
	switch d := decide(ctx, p.Policy, n); {
	case d == policy.Deny, d != policy.AllowKey && n.action == policy.GetPolicy:
		return nil, errDenied
	case d != policy.AllowKey:
		return v, v.admit(ctx, n, d == policy.AllowEveryone, p.Policy)
	case v.who.UID != 0 && v.who.UID != p.author.UID && !n.action.OwnerOnly():
		v.who.UID, v.who.GID = p.author.UID, p.author.GID
		v.FS = v.portal.As(v.who)
	}
	return v, nil
}

// decide evaluates a policy. What it denies now it also denies in snapshots, but it must allow those separately.
func decide(ctx context.Context, p *policy.Policy, n need) policy.Decision {
	if p == nil {
		return policy.NoMatch
	}
	key, past, _ := liveKey(n.key)
	r := policy.Request{Principal: account(ctx).Access, Action: n.action, Key: key, Value: func(name string) (string, bool) {
		if name == policy.Prefix {
			return key, !n.action.OnObject()
		}
		return conditionValue(ctx, name)
	}}
	for _, action := range n.narrower {
		narrower := r
		narrower.Action = action
		if p.Decide(narrower) == policy.Deny {
			return policy.Deny
		}
	}
	d := p.Decide(r)
	if action, ok := pastActions[n.action]; ok && (past || n.past) && d != policy.Deny {
		r.Action = action
		return p.Decide(r)
	}
	return d
}

// conditionValue returns a condition key that depends only on the HTTP request.
func conditionValue(ctx context.Context, name string) (value string, ok bool) {
	if kept, ok := ctx.(*keptRequest); ok {
		return kept.conditions[name], kept.conditions[name] != ""
	}
	request, ok := ctx.(*fasthttp.RequestCtx)
	if !ok {
		return "", false
	}
	switch name {
	case policy.SourceIP:
		value = request.RemoteIP().String()
	case policy.SecureTransport:
		value = strconv.FormatBool(request.IsTLS())
	case policy.Referer:
		value = string(request.Referer())
	case policy.Delimiter:
		value = string(request.QueryArgs().Peek("delimiter"))
	case policy.CannedACL:
		value = requestedACL(ctx)
	}
	return value, value != ""
}

func (v *view) anonymous() bool { return v.key.Access == "" }

// mustOwn refuses a caller who is neither root nor the owner of an inode.
func (v *view) mustOwn(ctx context.Context, ino fabric.Ino) error {
	a, err := v.Stat(ctx, ino)
	if err == nil && (v.anonymous() || !v.who.Owns(&a)) {
		return errDenied
	}
	return failed(ctx, err)
}

// admit decides on a request that the policy neither denies nor allows by name. If an object's ACL has the last
// word, it sets v.byACL.
func (v *view) admit(ctx context.Context, n need, allowedToAll bool, p *policy.Policy) error {
	if !v.anonymous() && v.who.UID == 0 {
		return nil
	}
	acl, err := v.bucketACL(ctx)
	if !v.anonymous() {
		if err == nil && acl == aclDisabled {
			return nil
		}
		if owns := v.mustOwn(ctx, v.Root()); owns != error(errDenied) {
			return owns
		}
	}
	block, blockErr := v.publicAccessBlock(ctx)
	if err = cmp.Or(err, blockErr); err != nil || allowedToAll && !(block.RestrictPublicBuckets && p.Public()) {
		return err
	}
	switch _, past, _ := liveKey(n.key); {
	case past || n.past || block.IgnorePublicAcls || acl == aclDisabled:
	case n.action == policy.ListBucket && v.admittedBy(acl):
		return nil
	case n.action == policy.GetObject:
		v.byACL, v.hideMissing = true, !v.admittedBy(acl)
		return nil
	}
	return errDenied
}

func (v *view) admittedBy(acl string) bool {
	return acl == aclPublicRead || acl == aclAuthenticated && !v.anonymous()
}

// checkACL passes on the result of a lookup, unless the view goes by ACLs and the object's does not admit the caller.
func (v *view) checkACL(ctx context.Context, a *fabric.Attr, lookup error) error {
	if v.hideMissing && isNoSuchKey(lookup) && lookup != error(errOvertaken) {
		return errDenied
	}
	if !v.byACL || lookup != nil {
		return lookup
	}
	acl, err := v.objectACL(ctx, a.Ino)
	if err == nil && !v.admittedBy(acl) {
		return errDenied
	}
	return err
}
