// Package policy parses and evaluates the subset of S3 bucket policies that docs/clients/s3-access.md describes.
package policy

import (
	"slices"
	"strings"
)

// Action is what a request does, by its name in a policy.
type Action string

// The actions that a policy can name.
const (
	GetObject               Action = "s3:GetObject"
	GetObjectVersion        Action = "s3:GetObjectVersion"
	GetObjectTagging        Action = "s3:GetObjectTagging"
	GetObjectVersionTagging Action = "s3:GetObjectVersionTagging"
	GetObjectACL            Action = "s3:GetObjectAcl"
	ListParts               Action = "s3:ListMultipartUploadParts"
	PutObject               Action = "s3:PutObject"
	PutObjectTagging        Action = "s3:PutObjectTagging"
	PutObjectACL            Action = "s3:PutObjectAcl"
	DeleteObject            Action = "s3:DeleteObject"
	DeleteObjectTagging     Action = "s3:DeleteObjectTagging"
	AbortUpload             Action = "s3:AbortMultipartUpload"

	// These are narrower cases of the actions above. Denying one has effect, and allowing it adds nothing.
	GetAttributes        Action = "s3:GetObjectAttributes"
	GetVersionAttributes Action = "s3:GetObjectVersionAttributes"
	GetVersionACL        Action = "s3:GetObjectVersionAcl"
	PutVersionACL        Action = "s3:PutObjectVersionAcl"
	PutVersionTagging    Action = "s3:PutObjectVersionTagging"
	DeleteVersion        Action = "s3:DeleteObjectVersion"
	DeleteVersionTagging Action = "s3:DeleteObjectVersionTagging"

	ListBucket        Action = "s3:ListBucket"
	ListVersions      Action = "s3:ListBucketVersions"
	ListUploads       Action = "s3:ListBucketMultipartUploads"
	GetLocation       Action = "s3:GetBucketLocation"
	GetVersioning     Action = "s3:GetBucketVersioning"
	GetBucketTagging  Action = "s3:GetBucketTagging"
	GetBucketACL      Action = "s3:GetBucketAcl"
	GetCORS           Action = "s3:GetBucketCORS"
	GetLifecycle      Action = "s3:GetLifecycleConfiguration"
	GetOwnership      Action = "s3:GetBucketOwnershipControls"
	GetPolicy         Action = "s3:GetBucketPolicy"
	GetPublicAccess   Action = "s3:GetBucketPublicAccessBlock"
	PutBucketTagging  Action = "s3:PutBucketTagging"
	PutBucketACL      Action = "s3:PutBucketAcl"
	PutCORS           Action = "s3:PutBucketCORS"
	PutLifecycle      Action = "s3:PutLifecycleConfiguration"
	PutOwnership      Action = "s3:PutBucketOwnershipControls"
	PutPolicy         Action = "s3:PutBucketPolicy"
	PutPublicAccess   Action = "s3:PutBucketPublicAccessBlock"
	DeletePolicy      Action = "s3:DeleteBucketPolicy"
	DeleteWholeBucket Action = "s3:DeleteBucket"
)

// traits classify an action.
type traits uint8

const (
	onObject traits = 1 << iota
	writes
	public    // it can be allowed to everyone
	ownerOnly // no statement can allow it

	// narrower is public because allowing it has no effect.
	narrower = onObject | public
)

var actions = map[Action]traits{
	GetObject: onObject | public, GetObjectVersion: onObject | public,
	GetObjectTagging: onObject | public, GetObjectVersionTagging: onObject | public,
	GetObjectACL: onObject, ListParts: onObject,
	PutObject: onObject | writes, PutObjectTagging: onObject | writes, PutObjectACL: onObject | writes,
	DeleteObject: onObject | writes, DeleteObjectTagging: onObject | writes, AbortUpload: onObject | writes,

	GetAttributes: narrower, GetVersionAttributes: narrower, GetVersionACL: narrower, PutVersionACL: narrower,
	PutVersionTagging: narrower, DeleteVersion: narrower, DeleteVersionTagging: narrower,

	ListBucket: public, ListVersions: public, GetLocation: public,
	ListUploads: 0, GetVersioning: 0, GetBucketTagging: 0, GetBucketACL: 0, GetCORS: 0, GetLifecycle: 0, GetOwnership: 0,
	GetPublicAccess: 0, GetPolicy: 0, PutBucketTagging: writes,
	PutBucketACL: writes | ownerOnly, PutCORS: writes | ownerOnly, PutLifecycle: writes | ownerOnly,
	PutOwnership: writes | ownerOnly, PutPolicy: writes | ownerOnly, PutPublicAccess: writes | ownerOnly,
	DeletePolicy: writes | ownerOnly, DeleteWholeBucket: writes | ownerOnly,
}

// OnObject reports whether the action's resource is an object, and not the bucket.
func (a Action) OnObject() bool { return actions[a]&onObject != 0 }

// Writes reports whether the action changes anything.
func (a Action) Writes() bool { return actions[a]&writes != 0 }

// OwnerOnly reports whether only the bucket's owner and root may do the action, whatever a policy allows.
func (a Action) OwnerOnly() bool { return actions[a]&ownerOnly != 0 }

// Request is what a policy decides on.
type Request struct {
	Principal string // the access key ID; empty if the request is anonymous
	Action    Action
	Key       string // of the object, if the action is on one
	// Value returns the value of a condition key, whose name is in lower case.
	Value func(name string) (value string, ok bool)
}

// Decision is a policy's answer. A greater one overrides a lesser one.
type Decision uint8

// The decisions.
const (
	NoMatch       Decision = iota
	AllowEveryone          // allowed by a statement whose principal is "*"
	AllowKey               // allowed by a statement that names the request's access key
	Deny
)

// Policy is a parsed bucket policy. A nil Policy matches nothing.
type Policy struct{ statements []statement }

type statement struct {
	deny       bool
	everyone   bool
	keys       []string // access key IDs
	actions    []Action
	bucket     bool     // the bucket itself is a resource
	objects    []string // patterns of object keys
	conditions []condition
}

// Decide evaluates a request.
func (p *Policy) Decide(r Request) (d Decision) {
	if p == nil {
		return NoMatch
	}
	for i := range p.statements {
		switch s := &p.statements[i]; {
		case !s.applies(r):
		case s.deny:
			return Deny
		case s.everyone:
			d = max(d, AllowEveryone)
		default:
			d = AllowKey
		}
	}
	return d
}

// Public reports whether a statement allows something to everyone, wherever they connect from.
func (p *Policy) Public() bool {
	return p != nil && slices.ContainsFunc(p.statements, func(s statement) bool {
		return s.everyone && !s.deny && !slices.ContainsFunc(s.conditions, condition.limitsNetwork)
	})
}

func (s *statement) applies(r Request) bool {
	if !s.everyone && !slices.Contains(s.keys, r.Principal) || !slices.Contains(s.actions, r.Action) {
		return false
	}
	covered := s.bucket
	if r.Action.OnObject() {
		covered = slices.ContainsFunc(s.objects, func(pattern string) bool { return like(pattern, r.Key) })
	}
	return covered && !slices.ContainsFunc(s.conditions, func(c condition) bool { return !c.holds(r) })
}

// like matches text against a pattern in which * stands for any characters and ? for one.
func like(pattern, text string) bool {
	if prefix, ok := strings.CutSuffix(pattern, "*"); ok && !strings.ContainsAny(prefix, "*?") {
		return strings.HasPrefix(text, prefix)
	}
	p, t := []rune(pattern), []rune(text)
	i, j, star, retry := 0, 0, -1, 0
	for j < len(t) {
		switch {
		case i < len(p) && p[i] == '*':
			star, retry = i, j
			i++
		case i < len(p) && (p[i] == '?' || p[i] == t[j]):
			i, j = i+1, j+1
		case star >= 0: // the last star takes one more character
			retry++
			i, j = star+1, retry
		default:
			return false
		}
	}
	return strings.Trim(string(p[i:]), "*") == ""
}
