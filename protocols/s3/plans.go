package s3

import (
	"context"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/hints/plan"
	"github.com/spokefs/spokefs/protocols/s3/internal/policy"
)

// The query parameters of a reader's requests, which docs/internals/formats/plan.md describes.
const (
	planParam = "spokefs-" + plan.AskPlan
	jobsParam = "spokefs-" + plan.AskJobs
	nodeParam = "spokefs-" + plan.AskNode
)

// jsonBody is the result of a route that answers with JSON.
type jsonBody []byte

// readerRoute returns the route of a reader's request. Any key that is valid for the bucket may make it, and the answer
// covers only what that key may read.
func readerRoute(request string) func(*store, context.Context, resource) (any, error) {
	return func(s *store, ctx context.Context, r resource) (any, error) {
		if s.readers == nil {
			return nil, notImplemented("spokefs-" + request)
		}
		v, err := s.open(ctx, r.bucket)
		if err != nil {
			return nil, err
		}
		if v.anonymous() {
			return nil, errDenied
		}
		reader := &plan.Reader{Portal: v.bucket, Who: v.who, Key: v.key.Access}
		if request != plan.AskNode {
			p, err := s.policyOf(ctx, v)
			if err != nil {
				return nil, err
			}
			reader.Rules = s.readRules(ctx, v, p.Policy)
		}
		return jsonBody(s.readers.Answer(ctx, reader, request, r.body)), nil
	}
}

// readRules returns the plan.Reader.Rules of a request. They leave out objects that only their own ACL opens to the caller.
func (s *store) readRules(ctx context.Context, v *view, p *policy.Policy) func(string, bool) (fabric.Cred, bool) {
	// Beyond the limits of the access key, authorize decides alike for all keys of one kind.
	type kind struct {
		decision   policy.Decision
		list, past bool
	}
	views := map[kind]*view{}
	return func(key string, list bool) (fabric.Cred, bool) {
		n := need{action: policy.GetObject, key: key}
		if list {
			n.action = policy.ListBucket
		}
		live, past, _ := liveKey(key)
		if _, err := parseKey(key); err != nil && key != "" || !strings.HasPrefix(live, v.key.Prefix) || v.key.permits(n) != nil {
			return fabric.Cred{}, false
		}
		k := kind{decide(ctx, p, n), list, past}
		allowed, known := views[k]
		if !known {
			var err error
			if allowed, err = s.authorize(ctx, v.bucket, n); err != nil || allowed.byACL {
				allowed = nil
			}
			views[k] = allowed
		}
		if allowed == nil {
			return fabric.Cred{}, false
		}
		return allowed.who, true
	}
}
