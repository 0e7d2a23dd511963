package s3

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/hints/plan"
)

// resolver answers a plan with its number of files and those that were skipped, or with the error's code.
type resolver struct{ c *client }

func (s resolver) Answer(ctx context.Context, r *plan.Reader, _ string, body []byte) []byte {
	doc, err := plan.Parse(body, "job")
	s.c.must(err)
	who, err := r.Confine(doc)
	if err != nil {
		return []byte(fabric.CodeOf(err).String())
	}
	_, result, err := doc.Resolve(ctx, s.c.files().portal.As(who))
	s.c.must(err)
	return fmt.Append(nil, result.Files, result.Examples)
}

// planned submits a plan to a resolver, and returns its answer or the request's error code.
func (c *client) planned(text string) string {
	c.s.readers = resolver{c}
	answer, err := readerRoute(plan.AskPlan)(c.s, c, resource{bucket: "main", body: []byte(strings.ReplaceAll(text, "'", `"`))})
	if err != nil {
		return codeOf(err)
	}
	return strings.NewReplacer(`"`, "", ": permission denied", "!").Replace(string(answer.(jsonBody)))
}

func TestAPlanCoversOnlyWhatItsKeyMayRead(t *testing.T) {
	root := newClient(t)
	root.must(errors.Join(root.put("team/a", "a"), root.put("team/secret", "s"), root.put("team2/b", "b")))
	const all = `{'files':['team/a','team/secret','team2/b','team2/missing']}`
	team := root.limited(Key{ReadOnly: true, Prefix: "team/"})
	check := func(c *client, text, want string) {
		t.Helper()
		if got := c.planned(text); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
	check(root, all, "3 [team2/missing: no such file]")
	check(root, `{'files':['team/a','.spokefs/uploads/x']}`, "1 [.spokefs/uploads/x!]")
	check(team, all, "2 [team2/b! team2/missing!]")
	check(team, `{'files':['team/a','team/../team2/b']}`, "1 [team/../team2/b!]")
	check(team, `{'root':'team/../team2','files':['b']}`, fabric.Denied.String())
	check(team, `{'root':'missing','files':['b']}`, fabric.Denied.String())
	check(team, `{'root':'team','sampler':{'n':2}}`, fabric.Invalid.String())
	check(team, `{'version':3,'root':'team','unplanned':'order'}`, "0 []")
	check(team, `{'version':3,'root':'','unplanned':'order'}`, fabric.Denied.String())
	check(root.limited(Key{Buckets: []string{"other"}}), all, "AccessDenied")
	check(root.limited(Key{Tenant: "other"}), all, "NoSuchBucket")
	check(root.as(anonymousUID), all, "AccessDenied")

	root.must(root.setPolicy(`'Effect':'Deny','Principal':'*','Action':'s3:GetObject','Resource':'ARN/*/secret'`))
	check(team, all, "1 [team/secret! team2/b! team2/missing!]")
	check(root.as(1000), all, "2 [team/secret! team2/missing: no such file]")
	root.must(root.s.DeleteBucketOwnershipControls(root, "main")) // then ACLs keep other users out
	check(root.as(1000), all, fabric.Denied.String())
}
