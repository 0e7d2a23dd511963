package console

import (
	"testing"
	"time"
)

func TestLinks(t *testing.T) {
	var links Links
	now := time.Unix(1e9, 0)
	redeems := func(code string, at time.Time, want string) {
		t.Helper()
		if user, ok := links.Redeem(code, at); user != want || ok != (want != "") {
			t.Errorf("got %q, %v; want %q", user, ok, want)
		}
	}
	code, expires := links.Issue("alice", now)
	redeems("", now, "")
	redeems(code, expires, "")
	redeems(code, expires.Add(-1), "alice")
	redeems(code, now, "")

	other, _ := links.Issue("bob", now)
	var codes []string
	for range maxLinksPerUser + 1 {
		code, _ := links.Issue("alice", now)
		codes = append(codes, code)
	}
	redeems(codes[0], now, "")
	redeems(codes[1], now, "alice")
	redeems(other, now, "bob")

	if links.Issue("alice", expires); len(links.all) != 1 {
		t.Errorf("%d links are kept, of which one has not expired", len(links.all))
	}
}
