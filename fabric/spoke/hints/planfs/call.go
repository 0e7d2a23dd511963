package planfs

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/hints/plan"
)

// A call is a request that a client spells out in the names that it looks up, in any directory. That needs no right to
// write, and reaches the node that serves the client's reads. docs/internals/formats/plan.md describes the names.
const (
	callPrefix = fabric.HiddenDir + "-"
	// taken answers a lookup that has had its effect. Clients cache a file, and also its absence, but no other error.
	taken = fabric.NotDir
	// answerWait is how long a lookup waits for an answer. Meanwhile the client holds the directory's lock.
	answerWait = 50 * time.Millisecond
	// callGrowth is the step by which the body of a call grows, so that few of its parts must look for room.
	callGrowth = 64 << 10
)

var (
	greetingName = regexp.MustCompile(`^call-[0-9a-f]{32}$`)
	originName   = regexp.MustCompile(`^origin-[0-9a-f]{32}$`)
)

// call is the part of a draft that makes it a call. The draft's first file is then the greeting, and its text the body.
type call struct {
	// key begins the call's other names. The client must read it from the greeting, so that a symbolic link cannot make a
	// request for whoever follows it.
	key      string
	greeting []byte
	request  string // empty until the client has asked for the answer
}

// callKey returns the key in a map of Portals for one of a user's calls. It is not a valid name of a plan file.
func callKey(portal string, uid uint32, name string) draftKey {
	return draftKey{portal, fmt.Sprintf("%d/%s", uid, name)}
}

// lookupCall looks up a name in a real directory, of which rest follows callPrefix. It hides no stored file.
func (v *view) lookupCall(ctx context.Context, dir fabric.Ino, name, rest string) (fabric.Attr, error) {
	key, step, _ := strings.Cut(rest, ".")
	v.set.mu.Lock()
	d := v.set.calls[callKey(v.portal, v.who.UID, key)]
	v.set.mu.Unlock()
	switch {
	case d != nil && (step == plan.AskPlan || step == plan.AskJobs):
		return v.awaitAnswer(ctx, d, step)
	case d != nil:
		return fabric.Attr{}, v.set.addPart(d, step)
	}
	a, err := v.FS.Lookup(ctx, dir, name)
	switch {
	case fabric.CodeOf(err) != fabric.NotExist:
		return a, err
	case greetingName.MatchString(rest):
		key := rand.Text()
		return v.greet(dir, rest, key, map[string]any{"version": 1, "node": v.set.node, "key": key})
	case originName.MatchString(rest):
		return v.describeOrigin(dir, rest)
	}
	return a, err
}

// describeOrigin returns a file that says which namespace the portal belongs to, and which directory its path leads to now.
// A mount keeps the root that it began with, so the two can differ.
func (v *view) describeOrigin(dir fabric.Ino, name string) (fabric.Attr, error) {
	var root fabric.Ino // stays 0 if the path leads nowhere
	if current, err := v.set.Portals.Portal(v.portal); err == nil {
		root = current.As(v.who).Root()
	}
	return v.greet(dir, name, rand.Text(), map[string]any{
		"version": 1, "namespace": fmt.Sprintf("%016x", v.namespace), "root": fmt.Sprintf("%016x", uint64(root)),
	})
}

// greet begins a call, unless the lookup is a repeated one, and returns its greeting.
func (v *view) greet(dir fabric.Ino, name, key string, greeting map[string]any) (fabric.Attr, error) {
	s := v.set
	s.mu.Lock()
	defer s.mu.Unlock()
	named := callKey(v.portal, v.who.UID, fmt.Sprint(name, "/", uint64(dir)))
	if d := s.names[named]; d != nil {
		return d.attr(d.ino), nil
	}
	d, err := s.createLocked(named, v.who, 0)
	if err != nil {
		return fabric.Attr{}, err
	}
	d.base = dir
	d.call = &call{key: key, greeting: encodeResult(greeting, nil)}
	s.calls[callKey(v.portal, v.who.UID, key)] = d
	return d.attr(d.ino), nil
}

// addPart takes "OFFSET.DATA". A part without data, or one that is sent again too late, only keeps the call alive.
func (s *Portals) addPart(d *draft, part string) error {
	number, encoded, ok := strings.Cut(part, ".")
	off, badOffset := strconv.ParseUint(number, 10, 32)
	data, badData := base64.RawURLEncoding.DecodeString(encoded)
	if !ok || badOffset != nil || badData != nil {
		return fabric.Invalid
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.drafts[d.ino] != d {
		return fabric.NotExist
	}
	if len(data) == 0 || d.call.request != "" {
		d.expiry.Reset(draftLifetime)
		return taken
	}
	if end := int64(off) + int64(len(data)); end > int64(len(d.text)) {
		if err := s.resizeLocked(d, (end+callGrowth-1)/callGrowth*callGrowth); err != nil {
			return err
		}
	}
	copy(d.text[off:], data)
	return taken
}

// awaitAnswer starts the call's request unless that has been done, and returns the answer once it is ready.
func (v *view) awaitAnswer(ctx context.Context, d *draft, request string) (fabric.Attr, error) {
	a, err := v.set.startCall(d, request)
	if err != nil {
		return fabric.Attr{}, err
	}
	select {
	case <-a.done:
		return v.Stat(ctx, d.ino+1)
	case <-time.After(answerWait):
		return fabric.Attr{}, taken
	case <-ctx.Done():
		return fabric.Attr{}, ctx.Err()
	}
}

func (s *Portals) startCall(d *draft, request string) (*attempt, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.drafts[d.ino] != d:
		return nil, fabric.NotExist
	case d.refused != nil:
		return nil, d.refused
	case d.call.request == request:
		return d.attempt, nil
	case d.call.request != "":
		return nil, fabric.Invalid
	}
	d.call.request = strings.Clone(request)
	d.attempt = &attempt{done: make(chan struct{})}
	body := d.text
	go func() {
		answer := s.Answer(s.ctx, d.reader(), d.call.request, body)
		s.mu.Lock()
		defer s.mu.Unlock()
		d.text = nil
		d.result = answer
		if s.drafts[d.ino] == d {
			s.touchLocked(d)
		}
		close(d.attempt.done)
	}()
	return d.attempt, nil
}

// Answer implements plan.Answerer.
func (s *Portals) Answer(ctx context.Context, r *plan.Reader, request string, body []byte) []byte {
	answer := struct {
		Node   string `json:"node"`
		Result any    `json:"result,omitempty"`
		Error  string `json:"error,omitempty"`
	}{Node: s.node}
	if request == plan.AskNode {
		return encodeResult(answer, nil)
	}
	result, err := s.inTurn(ctx, func(ctx context.Context) (any, error) {
		if request == plan.AskJobs {
			return s.prefetcher.Report(ctx, r)
		}
		text, err := plan.Inflate(body)
		if err != nil {
			return nil, err
		}
		return s.submit(ctx, r, text, "")
	})
	if err != nil {
		answer.Error = err.Error()
	} else {
		answer.Result = result
	}
	return encodeResult(answer, nil)
}
