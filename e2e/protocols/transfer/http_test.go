package transfer

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/protocols/web"
)

// webUser makes requests that are written "METHOD PATH [BODY]". A path without a leading slash is below /api/v1/.
type webUser struct {
	t *testing.T
	harness.WebClient
}

func webAs(t *testing.T, n *harness.Node, user string) webUser {
	return webUser{t, harness.OpenWeb(t, n.Endpoint("http"), user, password)}
}

func (u webUser) expect(status int, request string, headers ...string) (string, http.Header) {
	u.t.Helper()
	parts := append(strings.SplitN(request, " ", 3), "")
	if !strings.HasPrefix(parts[1], "/") {
		parts[1] = "/api/v1/" + parts[1]
	}
	resp, body, err := u.Do(parts[0], parts[1], strings.NewReader(parts[2]), headers...)
	must(u.t, err)
	if resp.StatusCode != status {
		u.t.Errorf("%.200s %q: got %s, want %d: %.300s", request, headers, resp.Status, status, body)
	}
	return string(body), resp.Header
}

func (u webUser) reads(path, want string) {
	u.t.Helper()
	if got, _ := u.expect(200, "GET "+path); got != want {
		u.t.Errorf("%s has %.80q, want %.80q", path, got, want)
	}
}

func (u webUser) decode(path string, v any) {
	u.t.Helper()
	body, _ := u.expect(200, "GET "+path)
	must(u.t, json.Unmarshal([]byte(body), v))
}

// startPut sends a PUT without the end of its body.
func (u webUser) startPut(path string, body []byte, missing int, headers string) *tls.Conn {
	conn, err := tls.Dial("tcp", strings.TrimPrefix(u.URL, "https://"), &tls.Config{InsecureSkipVerify: true})
	must(u.t, err)
	u.t.Cleanup(func() { conn.Close() })
	r := http.Request{Header: http.Header{}}
	r.SetBasicAuth(u.User, u.Password)
	_, err = fmt.Fprintf(conn, "PUT %s HTTP/1.1\r\nHost: spoke\r\nConnection: close\r\nAuthorization: %s\r\nContent-Length: %d\r\n%s\r\n%s",
		path, r.Header.Get("Authorization"), len(body)+missing, headers, body)
	must(u.t, err)
	return conn
}

func TestHTTP(t *testing.T) {
	t.Parallel()
	w := openWorld(t, fronts(""), fronts(""))
	for name, test := range map[string]func(*testing.T, *world){
		"conditions": testConditions, "races": testRacingPuts, "cut": testCutPut, "list": testPaging, "move": testMoveAndCopy,
		"versions": testVersions, "browsers": testBrowsers, "locks": testDAVLocks, "bad requests": testBadRequests,
	} {
		t.Run(name, func(t *testing.T) { test(t, w) })
	}
}

func testConditions(t *testing.T, w *world) {
	west, hub := webAs(t, w.west, "alice"), webAs(t, w.hub, "alice")
	for _, file := range []string{"files/main/conditions", "/dav/main/conditions"} {
		west.expect(412, "PUT "+file+" none", "If-Match", "*")
		_, h := west.expect(201, "PUT "+file+" 0123456789", "If-None-Match", "*")
		etag := h.Get("ETag")
		hub.expect(412, "PUT "+file+" again", "If-None-Match", "*")
		hub.expect(304, "GET "+file, "If-None-Match", etag)
		if part, h := hub.expect(206, "GET "+file, "Range", "bytes=2-4", "If-Range", etag); part != "234" || h.Get("Content-Range") != "bytes 2-4/10" {
			t.Errorf("the range is %q, %v", part, h)
		}
		hub.expect(416, "GET "+file, "Range", "bytes=10-")
		hub.expect(412, "PUT "+file+" old", "If-Unmodified-Since", "Mon, 01 Jan 2001 00:00:00 GMT")
		_, h = hub.expect(map[bool]int{true: 204, false: 200}[file[0] == '/'], "PUT "+file+" second", "If-Match", etag)
		west.expect(412, "PUT "+file+" lost", "If-Match", etag)
		west.expect(412, "DELETE "+file, "If-Match", etag)
		west.reads(file, "second")
		west.expect(204, "DELETE "+file, "If-Match", h.Get("ETag"))
	}
}

func testRacingPuts(t *testing.T, w *world) {
	users := []webUser{webAs(t, w.west, "alice"), webAs(t, w.hub, "alice")}
	_, h := users[0].expect(201, "PUT files/main/race first")
	var all sync.WaitGroup
	var won atomic.Int32
	for i := range 8 {
		all.Go(func() {
			resp, _, err := users[i%2].Do("PUT", "/api/v1/files/main/race", strings.NewReader(fmt.Sprint(i)), "If-Match", h.Get("ETag"))
			if err != nil || resp.StatusCode != 200 && resp.StatusCode != 412 {
				t.Error(resp, err)
			} else if resp.StatusCode == 200 {
				won.Add(1)
			}
		})
	}
	if all.Wait(); won.Load() != 1 {
		t.Errorf("%d conditional PUTs have succeeded", won.Load())
	}
}

func testCutPut(t *testing.T, w *world) {
	west, hub := webAs(t, w.west, "alice"), webAs(t, w.hub, "alice")
	west.expect(201, "PUT files/main/cut/file?parents old")
	for _, prefix := range []string{"/api/v1/files", "/dav"} {
		for _, name := range []string{"file", "new"} {
			conn := west.startPut(prefix+"/main/cut/"+name, random(1<<20), 1, "")
			hub.reads("files/main/cut/file", "old")
			must(t, conn.CloseWrite())
			answer, _ := io.ReadAll(conn)
			contains(t, string(answer), "400 Bad Request")
		}
	}
	hub.reads("files/main/cut/file", "old")
	var page web.Listing
	if hub.decode("list/main/cut", &page); len(page.Items) != 1 {
		t.Errorf("left over: %+v", page.Items)
	}
}

func testPaging(t *testing.T, w *world) {
	u, want := webAs(t, w.hub, "alice"), []string{"A", "a", "a b", "b", "z\xff", "é"}
	for _, name := range []string{"b", "%C3%A9", "a%20b", "z%FF", "a", "A"} {
		u.expect(201, "PUT files/main/paging/"+name+"?parents=true")
	}
	var got []string
	for after, pages := "", 0; after != "" || pages == 0; pages++ {
		var page web.Listing
		u.decode("list/main/paging?limit=1&after="+after, &page)
		if after = page.Next; page.Items[0].RawName != nil {
			page.Items[0].Name = string(page.Items[0].RawName)
		}
		if got = append(got, page.Items[0].Name); pages == 0 {
			u.expect(204, "DELETE files/main/paging/A") // the position outlives its entry
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func testMoveAndCopy(t *testing.T, w *world) {
	west, hub, content := webAs(t, w.west, "alice"), webAs(t, w.hub, "alice"), string(random(8<<20))
	hub.expect(201, "PUT files/main/move/tree/sub/big?parents "+content)
	traffic := func() int64 {
		s, err := w.west.Admin.Status(t.Context())
		must(t, err)
		return s.Wan.Sent + s.Wan.Received
	}
	before := traffic()
	west.expect(201, `POST copy/main/move/tree {"to": "main/move/copy"}`)
	west.expect(201, "COPY /dav/main/move/tree/sub/big", "Destination", "/dav/main/move/big")
	if moved := traffic() - before; moved > 2<<20 {
		t.Errorf("two copies of 8 MiB have moved %d bytes", moved)
	}
	hub.reads("files/main/move/copy/sub/big", content)
	west.expect(201, "PUT files/main/move/small small")
	for _, verb := range []string{"copy", "move"} {
		west.expect(409, "POST "+verb+`/main/move/small {"to": "main/move/big"}`)
		west.expect(409, "POST "+verb+`/main/move/small {"to": "main/move/copy", "overwrite": true}`)
		west.expect(409, "POST "+verb+`/main/move/tree {"to": "main/move/copy", "overwrite": true}`)
		west.expect(409, "POST "+verb+`/main/move/small {"to": "main/move/missing/small"}`)
		west.expect(404, "POST "+verb+`/main/move/missing {"to": "main/move/other"}`)
		west.expect(400, "POST "+verb+`/main/move/tree {"to": "main/move/tree/sub/inside"}`)
		west.expect(400, strings.ToUpper(verb)+" /dav/main/move/tree/sub", "Destination", "/dav/main/move/tree")
	}
	hub.reads("files/main/move/big", content)
	west.expect(200, `POST move/main/move/small {"to": "main/move/big", "overwrite": true}`)
	hub.reads("files/main/move/big", "small")
	west.expect(409, "DELETE files/main/move/copy")
	west.expect(204, "DELETE files/main/move/copy?recursive=true")
	if names, err := harness.DialDAV(t, w.hub.Endpoint("http"), "alice", password).List("main/move"); !slices.Equal(names, []string{"big", "tree"}) {
		t.Errorf("left: %q, %v", names, err)
	}
}

func testVersions(t *testing.T, w *world) {
	u := webAs(t, w.west, "alice")
	for i, text := range []string{"one", "two", "three"} {
		u.expect(map[bool]int{true: 201, false: 200}[i == 0], "PUT files/main/versions/a%20b?parents "+text)
		if i < 2 {
			must(t, w.hub.Admin.TakeSnapshot(t.Context(), admin.Snapshot{Namespace: "main", Name: text, Path: []string{"/", "/versions"}[i]}))
		}
	}
	var all web.Versions
	expect := func(want ...string) {
		t.Helper()
		if u.decode("versions/main/versions/a%20b", &all); len(all.Items) != len(want) {
			t.Fatalf("versions: %+v", all.Items)
		}
		for i, v := range all.Items {
			u.reads(v.URL, want[i])
		}
	}
	expect("one", "two", "three")
	u.expect(403, "PUT "+all.Items[0].URL+" changed")
	u.expect(204, "DELETE files/main/versions/a%20b")
	expect("one", "two")
	u.expect(201, "POST "+strings.Replace(all.Items[0].URL, "/files/", "/copy/", 1)+` {"to": "main/versions/a b"}`)
	u.reads("files/main/versions/a%20b", "one")
	u.expect(404, "GET versions/main/never")
}

func testBrowsers(t *testing.T, w *world) {
	u := webAs(t, w.west, "alice")
	u.expect(201, "PUT files/main/page.html <html><script>alert(1)</script>", "Content-Type", "text/html")
	for _, prefix := range []string{"files", "/dav"} {
		_, h := u.expect(200, "GET "+prefix+"/main/page.html")
		contains(t, fmt.Sprint(h), "application/octet-stream", "attachment; filename=page.html", "nosniff", "sandbox")
	}
	u.expect(403, `POST move/main/page.html {"to": "main/moved"}`, "Sec-Fetch-Site", "cross-site", "Content-Type", "text/plain")
	u.expect(403, "POST mkdir/main/made", "Origin", "https://elsewhere.example")
}

func testDAVLocks(t *testing.T, w *world) {
	const lock = `<lockinfo xmlns="DAV:"><lockscope><exclusive/></lockscope><locktype><write/></locktype></lockinfo>`
	alice, bob := webAs(t, w.west, "alice"), webAs(t, w.west, "bob")
	alice.expect(201, "PUT files/main/locks/file?parents text")
	bob.expect(403, "LOCK /dav/main/locks/file "+lock) // he may only read it
	body, h := alice.expect(200, "LOCK /dav/main/locks/file "+lock, "Timeout", "Infinite")
	contains(t, body, "Second-3600")
	token := h.Get("Lock-Token")
	alice.expect(423, "DELETE /dav/main/locks")
	bob.expect(423, "PUT /dav/main/locks/file his", "If", "("+token+")")
	bob.expect(409, "UNLOCK /dav/main/locks/file", "Lock-Token", token)
	alice.expect(204, "PUT /dav/main/locks/file hers", "If", "("+token+")")
	alice.expect(204, "DELETE /dav/main/locks", "If", "</dav/main/locks/file> ("+token+")")
	alice.expect(201, "PUT files/main/locks/file?parents text")
	alice.expect(204, "PUT /dav/main/locks/file unlocked")
}

func testBadRequests(t *testing.T, w *world) {
	u := webAs(t, w.west, "alice")
	u.expect(201, "PUT files/main/bad/file?parents whole")
	for request, status := range map[string]int{
		"PUT files/main/bad/file?name cut": 400, "PUT files/main/bad/file/ x": 400, "PUT files/main/bad/no/file x": 409, "PUT files/main/bad x": 409,
		"PUT files/main/bad/file/below x": 409, "PUT files/main/bad/" + strings.Repeat("n", 256): 400, "PUT files/portal x": 403,
		"DELETE files/main?recursive": 403, "DELETE /dav/": 403, "DELETE /dav/main/": 403, "DELETE files/main/bad?recursive=maybe": 400,
		"GET list/main?limit=0": 400, "GET list/main?after=*": 400, "GET files/main/bad": 409, "GET nothing/main": 404, "GET /": 404,
		"POST files/main/bad/file": 405, "POST mkdir/main/bad": 409, "POST move/main/bad/file": 400, `POST move/main/bad/file {"To2": "x"}`: 400,
		"POST copy/main/bad/file " + strings.Repeat(" ", 300<<10): 413, "PROPFIND /dav/main/": 403, "MOVE /dav/main/bad/file": 400,
	} {
		body, _ := u.expect(status, request)
		contains(t, body, `"code":`, `"message":`)
	}
	u.expect(400, "PUT /dav/main/bad/file part", "Content-Range", "bytes 0-3/5")
	u.expect(400, "PUT /dav/main/bad/file part", "If", "(<unclosed")
	u.reads("files/main/bad/file", "whole")
	if resp, _, err := u.Do("GET", "/api/v1/list/", nil, "X-Long", string(bytes.Repeat([]byte("x"), 80<<10))); err == nil && resp.StatusCode != 431 {
		t.Errorf("a long header: %s", resp.Status)
	}
}
