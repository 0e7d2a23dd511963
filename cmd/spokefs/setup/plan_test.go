package setup

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric/admin"
)

func TestBadPlans(t *testing.T) {
	const store = "kubernetes = true\n"
	for text, want := range map[string]string{
		"":                                   "set either directory",
		"directory = 'relative'":             "set either directory",
		store + "directory = '/run'":         "set either directory",
		store + "colour = 1":                 `unknown key "colour"`,
		store + "namespace = [{name = 'A'}]": "namespace.name",
		store + "namespace = [{name = 'abc', nfs_clients = ['all']}]":                      "line 2",
		store + "join_token = [{secret = '../a', spoke = 'west', namespaces = ['abc']}]":   "join_token.secret",
		store + "join_token = [{secret = 'a', spoke = 'west'}]":                            "needs namespaces",
		store + "join_token = [{secret = 'a', spoke = 'west', address = 'hub'}]":           "join_token.address",
		store + "api_token = [{secret = 'a', user = 'a', whole_hub = true, ttl = '367d'}]": "api_token.ttl",
		store + "api_token = [{secret = 'a', user = 'a'}]":                                 "either namespaces or whole_hub",
		store + "api_token = [{secret = 'a', user = 'a', namespaces = ['']}]":              "api_token.namespaces",
		store + "api_token = [{secret = 'a', user = 'a'}, {secret = 'b', user = 'a'}]":     "api_token.user",
		store + "api_token = [{secret = 'a', user = 'a'}]\njoin_token = [{secret = 'a'}]":  "api_token.secret",
	} {
		if _, err := ParsePlan([]byte(text)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestMakeRoom(t *testing.T) {
	for _, c := range []struct {
		predecessor  string // its state
		voters       int
		remove, wait bool
	}{
		{voters: 2},
		{voters: 3, wait: true},
		{predecessor: admin.MemberDown, voters: 3, remove: true},
		{predecessor: admin.MemberUp, voters: 3, wait: true},
		{predecessor: admin.MemberUnknown, voters: 3, wait: true},
		{predecessor: admin.MemberJoining, voters: 2, wait: true},
	} {
		members := []admin.Member{{Name: "hub-1", State: admin.MemberUp}, {Name: "hub-2", State: admin.MemberUp}}
		if c.predecessor != "" {
			members = append(members, admin.Member{Name: "hub-0", State: c.predecessor})
		}
		remove, wait := makeRoom("hub-0", members, []admin.Group{{Name: "system", Voters: 2}, {Name: "ns-data", Voters: c.voters}})
		if remove != c.remove || (wait != nil) != c.wait {
			t.Errorf("%+v: got %v, %v", c, remove, wait)
		}
	}
}
