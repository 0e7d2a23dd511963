package smb

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/login"
	"github.com/spokefs/spokefs/fabric/memfs"
)

const someHash = "0123456789ABCDEF0123456789ABCDEF"

func planFor(users ...login.User) plan {
	store := memfs.New(0o777, time.Now)
	byName := map[string]*login.User{}
	for _, u := range users {
		byName[u.Name] = &u
	}
	return makePlan(byName, []*mount{
		{portal: store.Show("data", fabric.RootIno, fabric.Policy{}), number: 1},
		{portal: store.Show("trusting", fabric.RootIno, fabric.Policy{NoRootSquash: true}), number: 2},
	})
}

func TestWhoGetsWhichShare(t *testing.T) {
	p := planFor(
		login.User{Name: "admin", NTHash: someHash},
		login.User{Name: "ann", UID: 7, Portals: []string{"data"}, NTHash: someHash},
		login.User{Name: "ann-again", UID: 7, Portals: []string{"data"}, NTHash: someHash},
		login.User{Name: "bea", UID: 7, NTHash: someHash}, // would give ann the other portal
		login.User{Name: "huge", UID: maxUID + 1, NTHash: someHash},
		login.User{Name: "forger", UID: 8, GIDs: []uint32{100, firstTicket}, NTHash: someHash},
		login.User{Name: "no-password", UID: 9},
	)
	if got, want := fmt.Sprint(p.shares), "[{data 1 false [7] [] []}]"; got != want {
		t.Errorf("shares %s, want %s", got, want)
	}
	if len(p.accounts) != 2 || len(p.problems) != 4 {
		t.Errorf("accounts %v, problems %q", p.accounts, p.problems)
	}
	if text := sambaConfig(Config{}, programs{}, planFor(), 1); strings.Contains(text, "[data]") {
		t.Error("a share without users is open to all")
	}
}

func TestNamesCannotChangeTheFiles(t *testing.T) {
	clean := planFor(login.User{Name: "ann", UID: 7, NTHash: someHash})
	for _, name := range []string{"a\n[x]", "a:0", "a,root", "%U", "+", "@staff", "a b", "a\\", "a\n", ""} {
		p := planFor(login.User{Name: "ann", UID: 7, NTHash: someHash}, login.User{Name: name, UID: 8, NTHash: someHash})
		if p.passwd()+p.group()+p.passwords()+sambaConfig(Config{}, programs{}, p, 1) != clean.passwd()+clean.group()+clean.passwords()+sambaConfig(Config{}, programs{}, clean, 1) || len(p.problems) != 1 {
			t.Errorf("user %q is not left out", name)
		}
		if shareProblem(name) == "" {
			t.Errorf("portal %q is accepted", name)
		}
	}
	if p := planFor(login.User{Name: "ann", UID: 7, NTHash: someHash + "\n"}); len(p.accounts) != 0 {
		t.Error("a malformed hash is accepted")
	}
}

func TestOnlyChangedRightsEndConnections(t *testing.T) {
	ann, bea := login.User{Name: "ann", UID: 7, NTHash: someHash}, login.User{Name: "bea", UID: 8, NTHash: someHash}
	first := rights{}.next(planFor(ann, bea), 1)
	ann.Portals, bea.GIDs = []string{"data"}, []uint32{5}
	second := first.next(planFor(ann, bea), 2)
	for name, want := range map[string]bool{"40.1.1.7": true, "40.1.2.7": false, "40.1.1.8": false, "40.2.1.8": true, "40.2.1.9": false} {
		if c, ok := parseConnection(name); !ok || second.allow(c) != want {
			t.Errorf("connection %s is allowed: %v", name, !want)
		}
	}
}

func TestATicketEndsWithItsTerms(t *testing.T) {
	ann, bea := login.User{Name: "ann", UID: 7, NTHash: someHash}, login.User{Name: "bea", UID: 8, NTHash: someHash}
	changed := ann
	changed.NTHash = strings.Repeat("A", 32)
	var all tickets
	for i, step := range []struct {
		users []login.User
		want  []uint32
	}{
		{[]login.User{ann, bea}, []uint32{firstTicket, firstTicket + 1}},
		{[]login.User{changed, bea}, []uint32{firstTicket + 1}},
		{[]login.User{changed, bea}, []uint32{firstTicket + 2, firstTicket + 1}},
		{[]login.User{changed}, []uint32{firstTicket + 2}},
		{[]login.User{changed, bea}, []uint32{firstTicket + 2, firstTicket + 3}},
	} {
		p := planFor(step.users...)
		all.issue(&p)
		if got := p.shares[0].tickets; !slices.Equal(got, step.want) || len(p.accounts) != len(step.want) {
			t.Errorf("step %d: tickets %v for %d accounts, want %v", i, got, len(p.accounts), step.want)
		}
	}
}

func TestSnapshotsOfOneSecondGetDifferentNames(t *testing.T) {
	const second = fabric.Time(time.Second)
	names := versionNames(map[string]fabric.Time{"b": 10 * second, "a": 10*second + 1, "c": 11 * second, "d": 60 * second})
	var got []string
	for _, name := range slices.Sorted(maps.Keys(names)) {
		got = append(got, strings.TrimPrefix(names[name], "GMT-1970.01.01-00."))
	}
	if want := []string{"00.11", "00.10", "00.12", "01.00"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
