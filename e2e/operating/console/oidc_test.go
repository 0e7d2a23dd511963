package console

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/system"
)

const clientSecret = "the secret of the console"

// startProvider runs the library oidc-provider for a console, and returns its issuer.
func startProvider(t *testing.T, console string) string {
	cmd := inWeb(t, "node", "test/provider.js", console+"/", clientSecret)
	cmd.Stderr = t.Output()
	out, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() { cmd.Wait() }) // the test's context ends it
	issuer, err := bufio.NewReader(out).ReadString('\n')
	must(t, err)
	return strings.TrimSpace(issuer)
}

// behindProxy serves a hub under a path of another address, and nothing beside it. It returns the console's address there.
func (f *testFabric) behindProxy(t *testing.T, path string) string {
	hub, err := url.Parse(f.url)
	must(t, err)
	mux := http.NewServeMux()
	mux.Handle(path+"/", http.StripPrefix(path, &httputil.ReverseProxy{
		Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true},
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(hub)
			r.Out.Header.Set("X-Forwarded-Prefix", path)
		},
	}))
	proxy := httptest.NewUnstartedServer(mux)
	proxy.Config.ErrorLog = log.New(io.Discard, "", 0) // the browser first refuses the certificate
	proxy.EnableHTTP2 = true
	proxy.StartTLS()
	t.Cleanup(proxy.Close)
	return proxy.URL + path
}

func (f *testFabric) restartHub(t *testing.T, config string) {
	must(t, f.Hub.Stop())
	f.Hub.SetConfig(fmt.Sprintf("[hub.api]\nlisten = %q\n%s", strings.TrimPrefix(f.url, "https://"), config))
	must(t, f.Hub.Start(t.Context()))
}

func TestSingleSignOnUnderAProxysPath(t *testing.T) {
	need(t, installAll)
	f := newFabric(t)
	ctx := t.Context()
	console := f.behindProxy(t, "/tools/spokefs")
	start := `POST /api/v1/browser-sessions/oidc {"redirect_uri":"` + console + `/"}`
	expect := f.expecter(t)
	expect(400, start)

	issuer := startProvider(t, console)
	oidc := fmt.Sprintf("[hub.api.oidc]\nissuer = %q\nclient_id = 'spokefs'\nscopes = ['openid', 'email', 'groups']\n", issuer)
	f.restartHub(t, oidc)
	f.addTenant(t)
	hub, admins := f.Hub.Admin, system.Roles{{Role: system.Admin}}
	olga := admin.User{Name: "olga", Roles: admins, OIDC: "olga@example.org"}
	must(t, hub.SetUser(ctx, olga))
	must(t, hub.SetUser(ctx, admin.User{Name: "unverified", Roles: admins, OIDC: "unverified@example.org"}))
	must(t, hub.SetGroup(ctx, admin.UserGroup{Name: "storage", Roles: system.Roles{{Role: system.Operator}}, OIDC: "Storage Team"}))
	must(t, hub.SetGroup(ctx, admin.UserGroup{Name: "staff", Tenant: "acme", Roles: admins, OIDC: "Acme Staff"}))
	browse(t, console, "singleSignOn", actions{
		"provider": answers(issuer),
		"disable": does(func(string) {
			olga.Disabled = true
			must(t, hub.SetUser(ctx, olga))
		}),
		"withdraw roles": does(func(name string) { must(t, hub.SetGroup(ctx, admin.UserGroup{Name: name, OIDC: "Storage Team"})) }),
	})

	code := asJSON(t, api.OIDCCode{Code: "made up", Verifier: strings.Repeat("v", 43), RedirectURI: console + "/"})
	expect(200, start)
	expect(400, `POST /api/v1/browser-sessions/oidc {"redirect_uri":"javascript:x"}`)
	expect(401, `POST /api/v1/browser-sessions {"oidc":`+code+`}`)
	expect(400, `POST /api/v1/browser-sessions {"user":"alice","oidc":`+code+`}`)

	secret := filepath.Join(t.TempDir(), "secret")
	must(t, os.WriteFile(secret, []byte("an old secret\n"), 0o600))
	f.restartHub(t, oidc+fmt.Sprintf("console_client_id = 'console'\nconsole_secret_file = %q\n", secret))
	browse(t, console, "confidentialClient", actions{
		"provider":           answers(issuer),
		"correct the secret": does(func(string) { must(t, os.WriteFile(secret, []byte(clientSecret+"\n"), 0o600)) }),
	})
}

func TestHubsUnderOneProxyKeepTheirSessions(t *testing.T) {
	f := newFabric(t)
	cookie := func(prefix string) string {
		return f.expecter(t)(201, signInLine("alice"), "X-Forwarded-Prefix", prefix).Cookies()[0].Name
	}
	if east, west := cookie("/east"), cookie("/west"); east == west || !strings.HasPrefix(east, "__Host-") {
		t.Errorf("the cookies are %s and %s", east, west)
	}
}
