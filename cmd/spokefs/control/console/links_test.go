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
		if h, ok := links.Redeem(code, at); h.User != want || ok != (want != "") {
			t.Errorf("got %q, %v; want %q", h.User, ok, want)
		}
	}
	code, expires := links.Issue(Holder{User: "alice"}, now)
	redeems("", now, "")
	redeems(code, expires, "")
	redeems(code, expires.Add(-1), "alice")
	redeems(code, now, "")

	other, _ := links.Issue(Holder{User: "bob"}, now)
	var codes []string
	for range maxLinksPerUser + 1 {
		code, _ := links.Issue(Holder{User: "alice"}, now)
		codes = append(codes, code)
	}
	redeems(codes[0], now, "")
	redeems(codes[1], now, "alice")
	redeems(other, now, "bob")

	if links.Issue(Holder{User: "alice"}, expires); len(links.all) != 1 {
		t.Errorf("%d links are kept, of which one has not expired", len(links.all))
	}
}
