package console

import (
	"crypto/tls"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/system"
)

// request makes a request that is written "METHOD PATH [BODY]". headers are names and values.
func (f *testFabric) request(t *testing.T, line string, headers ...string) (resp *http.Response, body string) {
	t.Helper()
	parts := append(strings.SplitN(line, " ", 3), "")
	req, err := http.NewRequestWithContext(t.Context(), parts[0], f.url+parts[1], strings.NewReader(parts[2]))
	must(t, err)
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	resp, err = (&http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}).RoundTrip(req)
	must(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	must(t, err)
	return resp, string(text)
}

// expecter returns a function that makes a request and checks its status.
func (f *testFabric) expecter(t *testing.T) func(status int, line string, headers ...string) *http.Response {
	return func(status int, line string, headers ...string) *http.Response {
		t.Helper()
		resp, body := f.request(t, line, headers...)
		if resp.StatusCode != status {
			t.Errorf("%s with %q: got %d %s, want %d", line, headers, resp.StatusCode, body, status)
		}
		return resp
	}
}

func TestSessionsNeedBothHalves(t *testing.T) {
	f := newFabric(t)
	expect := f.expecter(t)
	const signIn = `POST /api/v1/browser-sessions {"user":"alice","password":"` + password + `"}`
	open := func() (cookie, csrf string) {
		resp, body := f.request(t, signIn)
		var session api.BrowserSession
		must(t, json.Unmarshal([]byte(body), &session))
		c := resp.Cookies()[0]
		if !c.Secure || !c.HttpOnly || c.SameSite != http.SameSiteStrictMode || !strings.HasPrefix(c.Name, "__Host-") {
			t.Errorf("the cookie is %s", c)
		}
		return c.Name + "=" + c.Value, session.CSRFToken
	}
	cookie, csrf := open()
	_, otherCSRF := open()
	_, cookieValue, _ := strings.Cut(cookie, "=")

	const change = "PUT /api/v1/namespaces/new"
	expect(401, change, "Cookie", cookie)
	expect(401, "GET /api/v1/users", "Cookie", cookie)
	expect(401, "GET /v1/users", "Cookie", cookie)
	expect(401, change, api.CSRFHeader, csrf)
	expect(401, change, "Cookie", cookie, api.CSRFHeader, otherCSRF)
	expect(401, change, "Cookie", cookie, api.CSRFHeader, "not base64")
	expect(401, change, "Authorization", "Bearer "+cookieValue)
	expect(403, change, "Cookie", cookie, api.CSRFHeader, csrf, "Sec-Fetch-Site", "same-site")
	expect(403, signIn, "Origin", "https://other.example")
	expect(400, `POST /api/v1/browser-sessions {"user":"alice","link":"x"}`)
	expect(201, change, "Cookie", cookie, api.CSRFHeader, csrf, "Sec-Fetch-Site", "same-origin")
	expect(204, "DELETE /api/v1/session", "Cookie", cookie, api.CSRFHeader, csrf)
	expect(401, "GET /api/v1/session", "Cookie", cookie, api.CSRFHeader, csrf)
}

func TestSignInLinks(t *testing.T) {
	f := newFabric(t)
	expect := f.expecter(t)
	link, err := f.Hub.Admin.CreateSignInLink(t.Context(), admin.SignInLinkRequest{User: "alice"})
	must(t, err)
	_, code, _ := strings.Cut(link.URL, "link=")
	expect(401, "GET /api/v1/session", "Authorization", "Bearer "+code)
	expect(201, `POST /api/v1/browser-sessions {"link":"`+code+`"}`)
	expect(401, `POST /api/v1/browser-sessions {"link":"`+code+`"}`)
	if log, err := f.Hub.Admin.Audit(t.Context(), admin.AuditQuery{}); err != nil || strings.Contains(asJSON(t, log), code) {
		t.Errorf("the audit log has the link's code: %v", err)
	}
	if _, err := f.Hub.Admin.CreateSignInLink(t.Context(), admin.SignInLinkRequest{User: "nobody"}); err == nil {
		t.Error("got a link for a user who does not exist")
	}

	f.addUser(t, admin.User{Name: "leaver"})
	link, err = f.Hub.Admin.CreateSignInLink(t.Context(), admin.SignInLinkRequest{User: "leaver"})
	must(t, err)
	must(t, f.Hub.Admin.RemoveUser(t.Context(), "leaver"))
	f.addUser(t, admin.User{Name: "leaver", Roles: system.Roles{{Role: system.Admin}}})
	_, code, _ = strings.Cut(link.URL, "link=")
	expect(401, `POST /api/v1/browser-sessions {"link":"`+code+`"}`)

	must(t, f.Hub.Admin.SetTenant(t.Context(), admin.Tenant{Name: "acme"}))
	f.addUser(t, admin.User{Name: "tess", Tenant: "acme", Roles: system.Roles{{Role: system.Admin}}})
	token, err := f.Hub.Admin.CreateAPIToken(t.Context(), admin.TokenRequest{User: "tess", Name: "test", TTL: time.Hour})
	must(t, err)
	for body, status := range map[string]int{`{"user":"tess"}`: 200, `{"user":"alice"}`: 403, `{}`: 403} {
		expect(status, "POST /v1/sign-in-links "+body, "Authorization", "Bearer "+token.Secret)
	}

	f.addUser(t, admin.User{Name: admin.FirstAdmin, Tenant: "acme"})
	link, err = f.Hub.Admin.CreateSignInLink(t.Context(), admin.SignInLinkRequest{})
	must(t, err)
	_, code, _ = strings.Cut(link.URL, "link=")
	expect(401, `POST /api/v1/browser-sessions {"link":"`+code+`"}`)
}

// Anybody who has a user's token can make a link for that user, so such a link must not yield a password.
func TestOnlyAnAdminsLinkLetsAUserSetAFirstPassword(t *testing.T) {
	f := newFabric(t)
	must(t, f.Hub.Admin.SetUser(t.Context(), admin.User{Name: "nina"}))
	token, err := f.Hub.Admin.CreateAPIToken(t.Context(), admin.TokenRequest{User: "nina", Name: "invited-1", TTL: time.Hour})
	must(t, err)
	expect, bearer := f.expecter(t), "Bearer "+token.Secret
	setPassword := func(user string) string {
		return "PUT /api/v1/users/" + user + `/password {"password":"` + password + `"}`
	}
	follow := func(link admin.SignInLink) []string {
		_, code, _ := strings.Cut(link.URL, "link=")
		resp, body := f.request(t, `POST /api/v1/browser-sessions {"link":"`+code+`"}`)
		var session api.BrowserSession
		must(t, json.Unmarshal([]byte(body), &session))
		return []string{"Cookie", resp.Cookies()[0].Name + "=" + resp.Cookies()[0].Value, api.CSRFHeader, session.CSRFToken}
	}
	invite := func() []string {
		link, err := f.Hub.Admin.CreateSignInLink(t.Context(), admin.SignInLinkRequest{User: "nina"})
		must(t, err)
		return follow(link)
	}
	expect(403, setPassword("nina"), "Authorization", bearer)
	var own admin.SignInLink
	_, body := f.request(t, `POST /v1/sign-in-links {"user":"nina"}`, "Authorization", bearer)
	must(t, json.Unmarshal([]byte(body), &own))
	expect(403, setPassword("nina"), follow(own)...)
	expect(403, setPassword("alice"), invite()...)
	expect(204, setPassword("nina"), invite()...)
	expect(403, setPassword("nina"), invite()...)
}

func TestStaticFiles(t *testing.T) {
	f := newFabric(t)
	expect := f.expecter(t)
	policy := expect(200, "GET /").Header.Get("Content-Security-Policy")
	if !strings.Contains(policy, "default-src 'none'") || !strings.Contains(policy, "frame-ancestors 'none'") || strings.Contains(policy, "unsafe") {
		t.Errorf("the content security policy is %q", policy)
	}
	expect(304, "GET /console/app.js", "If-None-Match", expect(200, "GET /console/app.js").Header.Get("ETag"))
	if _, notices := f.request(t, "GET /console/licenses.txt"); strings.Count(notices, "Permission is hereby granted") != 2 {
		t.Errorf("the notices of the libraries are:\n%s", notices)
	}
}
