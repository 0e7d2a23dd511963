package console

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/system"
)

// TestDailyWork runs the flows one after the other on one fabric, whose spoke west serves every protocol.
func TestDailyWork(t *testing.T) {
	need(t, installAll)
	harness.NeedSamba(t, "sftp:openssh-client", "curl:curl", "mount.cifs:cifs-utils")
	need(t, harness.Available)
	f := newFabric(t)
	f.addTenant(t)
	config := ""
	for _, protocol := range []string{"smb", "sftp", "http", "ftp"} {
		config += fmt.Sprintf("[spoke.%s]\nlisten = %q\n", protocol, freeAddr(t))
	}
	f.addSpoke(t, "west", harness.Spec{NFS: true, S3: true, Config: config + "passive_ports = '50000-50099'\n"})
	must(t, f.Hub.Admin.SetGrant(t.Context(), admin.Grant{Spoke: "west", Grant: system.Grant{Namespace: "vision"}}))
	t.Run("people", f.people)
	t.Run("transfers", f.transfers)
	t.Run("requests for downloads", f.downloadRequests)
	t.Run("settings", f.settings)
	t.Run("a tenant connects", f.tenantConnects)
	t.Run("history", f.history)
	t.Run("changes", f.changes)
}

// addTenant adds the tenant acme, with the namespace and portal vision and the admin tess.
func (f *testFabric) addTenant(t *testing.T) {
	ctx, hub := t.Context(), f.Hub.Admin
	must(t, hub.SetTenant(ctx, admin.Tenant{Name: "acme"}))
	must(t, hub.CreateNamespaceWith(ctx, admin.NewNamespace{Name: "vision", Tenant: "acme"}))
	must(t, hub.SetPortal(ctx, system.Portal{Name: "vision", Namespace: "vision", Path: "/"}))
	f.addUser(t, admin.User{Name: "tess", Tenant: "acme", UID: new(uint32(1500)), Roles: system.Roles{{Role: system.Admin}}})
}

// publicKey makes the SSH key "key" in the terminal's home directory.
func (s terminal) publicKey() string {
	return s.run("ssh-keygen -q -t ed25519 -N '' -C '<i>laptop</i>' -f key && cat key.pub")
}

func (f *testFabric) people(t *testing.T) {
	f.addUser(t, admin.User{Name: "fiona", UID: new(uint32(1002))})
	browse(t, f.url, "people", actions{
		"public key": answers(newTerminal(t).publicKey()),
		"user": func(name string) string {
			all, err := f.Hub.Admin.Users(t.Context())
			must(t, err)
			return asJSON(t, all[slices.IndexFunc(all, func(u admin.User) bool { return u.Name == name })])
		},
		"limit to a portal": does(func(name string) {
			all, err := f.Hub.Admin.Users(t.Context())
			must(t, err)
			u := all[slices.IndexFunc(all, func(u admin.User) bool { return u.Name == name })]
			u.Portals = []string{"main"}
			must(t, f.Hub.Admin.SetUser(t.Context(), u))
		}),
		"roles of token": func(token string) string {
			resp, body := f.request(t, "GET /api/v1/session", "Authorization", "Bearer "+token)
			if resp.StatusCode == http.StatusUnauthorized {
				return "refused"
			}
			var identity admin.Identity
			must(t, json.Unmarshal([]byte(body), &identity))
			return asJSON(t, identity.Roles)
		},
	})
}

func (f *testFabric) transfers(t *testing.T) {
	ctx, hub := t.Context(), f.Hub.Admin
	f.addUser(t, admin.User{Name: "oscar", Roles: system.Roles{{Role: system.Operator}}})
	must(t, hub.SetPortal(ctx, system.Portal{Name: "main", Namespace: "main", Path: "/", Audit: true}))
	browse(t, f.url, "transfers", actions{
		"digest": func(path string) string {
			sum := sha256.New()
			err := f.spokes["west"].Admin.Read(ctx, "main", path, sum)
			if errors.Is(err, fabric.NotExist) {
				return "missing"
			}
			must(t, err)
			return fmt.Sprintf("%x", sum.Sum(nil))
		},
		"set quota": does(func(path string) {
			must(t, hub.SetPortal(ctx, system.Portal{Name: "archive", Namespace: "main", Path: path, ReadOnly: true}))
			must(t, hub.SetQuota(ctx, admin.Quota{Namespace: "main", Path: path, Bytes: 6 << 20}))
			harness.Eventually(t, "the directory is counted", func() error {
				if quotas, err := hub.Quotas(ctx, "main"); err != nil || quotas[0].Counting {
					return fmt.Errorf("%+v, %v", quotas, err)
				}
				return nil
			})
		}),
		"remove": does(func(path string) { must(t, hub.RemoveTree(ctx, admin.TreeRemoval{Portal: "main", Path: path})) }),
	})

	log, err := hub.Audit(ctx, admin.AuditQuery{User: "alice", Limit: 1000})
	must(t, err)
	if !slices.ContainsFunc(log.Items, func(e admin.AuditEntry) bool {
		return e.Action == "file.write" && e.Outcome == admin.AuditOK && strings.Contains(string(e.Details), "/in box/big.bin")
	}) {
		t.Errorf("the audit log lacks the upload: %s", asJSON(t, log))
	}
	harness.Eventually(t, "the access audit has the download", func() error {
		page, err := hub.SearchAccesses(ctx, admin.AccessQuery{Namespace: "main", User: "alice", Action: "read", Path: "/in box/big.bin"})
		if err == nil && !slices.ContainsFunc(page.Entries, func(e admin.AccessEntry) bool { return e.Action == "read" }) {
			err = fmt.Errorf("%+v", page)
		}
		return err
	})
}

func signInLine(user string) string {
	return fmt.Sprintf(`POST /api/v1/browser-sessions {"user":%q,"password":%q}`, user, password)
}

// browserSession returns both halves of a new session.
func (f *testFabric) browserSession(t *testing.T, user string) (cookie, csrf string) {
	resp, body := f.request(t, signInLine(user))
	var session api.BrowserSession
	must(t, json.Unmarshal([]byte(body), &session))
	return resp.Cookies()[0].Name + "=" + resp.Cookies()[0].Value, session.CSRFToken
}

// downloadRequests makes the requests that the console does not offer.
func (f *testFabric) downloadRequests(t *testing.T) {
	const name = "a\"\r\nContent-Type: text%2Fhtml.html"
	f.write(t, "/"+name, []byte("<script>alert(1)</script>"))
	expect := f.expecter(t)
	download := "POST /api/v1/portals/main/download?path=" + url.QueryEscape(name)
	cookie, csrf := f.browserSession(t, "alice")
	h := expect(200, download+" csrf_token="+csrf, "Cookie", cookie).Header
	kind, parameters, err := mime.ParseMediaType(h.Get("Content-Disposition"))
	if err != nil || kind != "attachment" || parameters["filename"] != name || h.Get("Content-Type") != "application/octet-stream" ||
		h.Get("X-Content-Type-Options") != "nosniff" || !strings.Contains(h.Get("Content-Security-Policy"), "sandbox") {
		t.Errorf("the headers are %v", h)
	}
	expect(401, download, "Cookie", cookie)
	expect(401, download+" csrf_token="+csrf)
	expect(403, download+" csrf_token="+csrf, "Cookie", cookie, "Sec-Fetch-Site", "same-site")
	expect(401, "POST /api/v1/keys csrf_token="+csrf, "Cookie", cookie)
	expect(404, "POST /api/v1/portals/archive/download?path=../"+url.QueryEscape(name)+" csrf_token="+csrf, "Cookie", cookie)
	expect(403, "PUT /api/v1/portals/archive/file?path=new text", "Cookie", cookie, api.CSRFHeader, csrf)
	for _, user := range []string{"oscar", "tess"} {
		cookie, csrf := f.browserSession(t, user)
		expect(403, download+" csrf_token="+csrf, "Cookie", cookie)
		expect(403, "PUT /api/v1/portals/main/file?path=new text", "Cookie", cookie, api.CSRFHeader, csrf)
	}
}

func (f *testFabric) settings(t *testing.T) {
	must(t, f.Hub.Admin.SetGrant(t.Context(), admin.Grant{Spoke: "lab", Grant: system.Grant{Namespace: "main"}}))
	for name, size := range map[string]int{"a2": 20 << 10, "a10": 900, "b.*": 1, "c": 1 << 20, "d": 30, "e": 3 << 10} {
		f.write(t, "/sizes/"+name, make([]byte, size))
	}
	browse(t, f.url, "settings", actions{
		"write": does(func(text string) { f.write(t, "/version", []byte(text)) }),
		"schedule": func(string) string { // how far back each period reaches
			s, err := f.Hub.Admin.Schedule(t.Context(), "main")
			must(t, err)
			var spans []string
			for _, tier := range s.Tiers {
				spans = append(spans, (tier.Every * time.Duration(tier.Keep)).String())
			}
			return strings.Join(spans, " ")
		},
	})
}

func (f *testFabric) changes(t *testing.T) {
	f.write(t, "/plain", nil)
	browse(t, f.url, "changes", actions{
		"request": f.requests(t),
		"add a node": func(string) string {
			second, err := f.JoinSpoke(t.Context(), "west", "west-2", harness.Spec{})
			must(t, err)
			status, err := second.Admin.Status(t.Context())
			must(t, err)
			return status.Machine
		},
	})
}

func (f *testFabric) tenantConnects(t *testing.T) {
	must(t, f.Hub.Admin.SetUser(t.Context(), admin.User{ // the lines must also work from a home
		Name: "tess", Tenant: "acme", UID: new(uint32(1500)), Roles: system.Roles{{Role: system.Admin}}, Home: "/vision/tess",
	}))
	status, err := f.spokes["west"].Admin.Status(t.Context())
	must(t, err)
	note := func(protocol string) string {
		return status.Endpoints[slices.IndexFunc(status.Endpoints, func(e admin.Endpoint) bool { return e.Protocol == protocol })].Note
	}
	sh := newTerminal(t)
	must(t, os.Symlink(strings.TrimPrefix(note("http"), "self-signed "), filepath.Join(sh.home, "files.crt")))
	// These stand in for a user who has a key, accepts the host's, and types the password.
	const setUp = `sftp() { command sftp -F none -i key -o BatchMode=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=hosts "$@"; }
		curl() { command curl "$@" -u 'tess:` + password + `'; }
		`
	browse(t, f.url, "tenantConnects", actions{
		"public key": answers(sh.publicKey()),
		"host key":   answers(note("sftp")),
		"mounts SMB": does(func(line string) {
			port, err := strconv.Atoi(regexp.MustCompile(`\bport=(\d+)`).FindStringSubmatch(line)[1])
			must(t, err)
			guest := harness.KernelNFS{
				Ports:   []int{port},
				Modules: []string{"cifs", "nls_utf8", "hmac", "cmac", "ccm", "gcm", "sha512_generic", "ctr", "ghash-generic"},
			}
			must(t, f.Hub.Admin.Write(t.Context(), "vision", "/данные", strings.NewReader("hello")))
			script := strings.Replace(line, "127.0.0.1", "$SERVER", 1) + " && ls /mnt/vision && umount /mnt/vision"
			if out, err := guest.Run(t.Context(), script); err != nil || !strings.Contains(out, "данные") {
				t.Fatalf("%s: %v\n%s", line, err, out)
			}
		}),
		"lists greeting": does(func(line string) {
			harness.Eventually(t, line, func() error { // the spoke learns of credentials in the background
				if out, err := sh.command(setUp + line).CombinedOutput(); err != nil || !strings.Contains(string(out), "greeting") {
					return fmt.Errorf("%v: %s", err, out)
				}
				return nil
			})
		}),
	})
}
