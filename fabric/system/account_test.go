package system

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// accounts applies commands at the time 10.
type accounts struct {
	t *testing.T
	kv.Mem
}

func (a *accounts) apply(want fabric.Code, c Command) {
	a.t.Helper()
	c.Wall = 10
	if r, err := DecodeResult(Apply(a, 1, c.Encode())); err != nil || r.Code != want {
		a.t.Fatalf("%s: got %+v, %v, want %v", c.Encode(), r, err, want)
	}
}

func (a *accounts) createNamespace(name string, id uint64) Namespace {
	info := namespace.Info{Name: name, ID: id, History: 1, Chunking: namespace.Chunking{Algorithm: 1}}
	a.apply(fabric.OK, Command{CreateNamespace: &Namespace{Info: info}})
	n, _ := GetNamespace(a, name)
	return n
}

func TestAccountsGolden(t *testing.T) {
	checkAccountsGolden(t, "testdata/accounts-v1.golden")
	checkAccountsGolden(t, "testdata/fileaccess-v1.golden")
}

// A golden file has one command a line. Its last line has the records that they leave.
func checkAccountsGolden(t *testing.T, file string) {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	a := &accounts{t: t}
	a.createNamespace("data", 1)
	a.createNamespace("gone", 3)
	lines := bytes.Split(bytes.TrimSpace(text), []byte("\n"))
	for _, line := range lines[:len(lines)-1] {
		var c Command
		if err := decode(line, &c); err != nil || !bytes.Equal(c.Encode(), line) {
			t.Errorf("%s is now %s: %v", line, c.Encode(), err)
		}
		a.apply(fabric.OK, c)
		a.apply(fabric.OK, c) // a command with an unknown outcome is repeated
	}
	var records []string
	for k, v := range a.Scan(nil, nil) {
		if k[0] != kindNamespace {
			records = append(records, fmt.Sprintf("%s=%s", k, v))
		}
	}
	if got := strings.Join(records, " "); got != string(lines[len(lines)-1]) {
		t.Errorf("the records are now %s", got)
	}
}

func TestTokensExpireWithTheirUser(t *testing.T) {
	a := &accounts{t: t}
	a.apply(fabric.OK, Command{SetUser: &User{Name: "alice", Expires: 50}})
	a.apply(fabric.OK, Command{CreateAPIToken: &APIToken{Hash: "short", User: "alice", Name: "short", Expires: 20}})
	a.apply(fabric.OK, Command{CreateAPIToken: &APIToken{Hash: "long", User: "alice", Name: "long", Expires: 100}})
	for _, try := range []struct {
		hash string
		now  fabric.Time
		ok   bool
	}{{"short", 19, true}, {"short", 20, false}, {"long", 49, true}, {"long", 50, false}, {"", 10, false}} {
		if _, _, ok := Authenticate(a, try.hash, try.now); ok != try.ok {
			t.Errorf("%+v: got %v", try, ok)
		}
	}
}

func TestBadAccountsAreRefused(t *testing.T) {
	a := &accounts{t: t}
	for _, name := range []string{"", "Alice", "-a", ".", "oidc:a", "local:root", "a b", "a/b", strings.Repeat("a", MaxName+1)} {
		a.apply(fabric.Invalid, Command{SetUser: &User{Name: name}})
	}
	a.apply(fabric.Invalid, Command{SetUser: &User{Name: "a", Roles: Roles{{Role: "root"}}}})
	a.apply(fabric.NotExist, Command{SetUser: &User{Name: "a", Roles: Roles{{Admin, "none"}}}})
	a.apply(fabric.NotExist, Command{SetUser: &User{Name: "a", Groups: []string{"none"}}})
	a.apply(fabric.OK, Command{SetUser: &User{Name: "a", OIDC: "a@example.org"}})
	a.apply(fabric.Exist, Command{SetUser: &User{Name: "b", OIDC: "a@example.org"}})
	a.apply(fabric.NotExist, Command{CreateAPIToken: &APIToken{Hash: "h", User: "oidc:a", Name: "t", Expires: 20}})

	token := func(i int, session bool) Command {
		return Command{CreateAPIToken: &APIToken{Hash: fmt.Sprint(i), User: "a", Name: fmt.Sprint(i), Session: session, Expires: 20}}
	}
	for i := range MaxTokensPerUser + 1 { // the last takes the place of the one session
		a.apply(fabric.OK, token(i, i == 5))
	}
	a.apply(fabric.NoSpace, token(1000, false))
}

func TestIntersectionAllowsWhatBothAllow(t *testing.T) {
	var all []RoleBinding
	for _, role := range []Role{Viewer, Operator, Admin} {
		all = append(all, RoleBinding{role, ""}, RoleBinding{role, "aaa"}, RoleBinding{role, "bbb"})
	}
	for i := range len(all) * len(all) * len(all) {
		user, token := Roles{all[i%9], all[i/9%9]}, Roles{all[i/81]}
		for _, b := range all {
			if got := user.Intersect(token).Allow(b.Role, b.Namespace); got != (user.Allow(b.Role, b.Namespace) && token.Allow(b.Role, b.Namespace)) {
				t.Fatalf("%v within %v allows %v: %v", user, token, b, got)
			}
		}
	}
}

// A node deletes the directories for which WasRemoved is true, perhaps by a state that is older than they are.
func TestOnlyRemovedNamespacesCountAsRemoved(t *testing.T) {
	a := &accounts{t: t}
	check := func(want ...string) {
		t.Helper()
		got := slices.DeleteFunc([]string{"data", "data.1", "data.2", "kept", "data.old", "LOCK"}, func(dir string) bool { return !WasRemoved(a, dir) })
		if !slices.Equal(got, want) {
			t.Errorf("removed: got %v, want %v", got, want)
		}
	}
	check()
	a.createNamespace("data", 1)
	a.createNamespace("kept", 3)
	a.apply(fabric.OK, Command{RemoveNamespace: &Removal{Name: "data", ID: 1}})
	check("data")
	if n := a.createNamespace("data", 5); n.LocalName() != "data.1" {
		t.Errorf("the new namespace is in %s", n.LocalName())
	}
	a.apply(fabric.OK, Command{RemoveNamespace: &Removal{Name: "data", ID: 1}})
	check("data")
	a.apply(fabric.OK, Command{RemoveNamespace: &Removal{Name: "data", ID: 5}})
	check("data", "data.1")
}
