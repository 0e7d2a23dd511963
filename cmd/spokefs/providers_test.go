package main

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
)

// providerHabits are the ways in which identity providers differ.
type providerHabits struct {
	groupsScope bool   // the scope "groups" exists
	secret      string // that the device flow needs
	proof       string // the ID token's claim that the address is verified; "": only the user info says so
}

func (p providerHabits) start(t *testing.T, verified *atomic.Bool) (issuer string) {
	signer := harness.StartOIDC(t)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		url := "http://" + r.Host
		answer := object{"sub": "subject", "email": harness.DeviceUser}
		w.Header().Set("Content-Type", "application/json")
		switch {
		case r.URL.Path == "/.well-known/openid-configuration":
			answer = object{"issuer": url, "jwks_uri": signer.URL + "/keys", "token_endpoint": url + "/token", "userinfo_endpoint": url + "/info",
				"device_authorization_endpoint": url + "/device", "id_token_signing_alg_values_supported": []string{"ES256"}}
		case r.URL.Path == "/device" && (p.groupsScope || !strings.Contains(r.FormValue("scope"), "groups")):
			answer = object{"device_code": "device", "user_code": "ABCD", "verification_uri": url, "interval": 1}
		case r.URL.Path == "/token" && r.FormValue("client_secret") == p.secret:
			maps.Copy(answer, object{"iss": url, "aud": "CLIENT_ID", "email_verified": nil})
			if p.proof != "" {
				answer[p.proof] = verified.Load()
			}
			answer = object{"access_token": "access", "id_token": signer.IDToken(answer)}
		case r.URL.Path == "/info" && r.Header.Get("Authorization") == "Bearer access":
			if p.proof == "" {
				answer["email_verified"] = verified.Load()
			}
		default:
			w.WriteHeader(http.StatusBadRequest)
			answer = object{"error": "invalid_request"}
		}
		json.NewEncoder(w).Encode(answer)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestTheRecipesOfIdentityProviders(t *testing.T) {
	testenv.Long(t)
	page, err := os.ReadFile("../../docs/operate/identity-providers.md")
	must(t, err)
	for name, habits := range map[string]providerHabits{
		"Entra ID": {proof: "xms_edov"},
		"Okta":     {groupsScope: true},
		"Google":   {proof: "email_verified", secret: "CLIENT_SECRET"},
		"Keycloak": {proof: "email_verified"},
	} {
		t.Run(name, func(t *testing.T) {
			var verified atomic.Bool
			sh := newShell(t)
			recipe := regexp.MustCompile("(?s)## " + name + "\n.*?\nissuer = .*?\n(.*?)```").FindStringSubmatch(string(page))[1]
			must(t, os.WriteFile(sh.dir+"/oidc-secret", []byte("secret"), 0o600))
			api := sh.addr()
			sh.write("hub.toml", "[hub]\ndata = '~/hub'\nlisten = %q\napi.listen = %q\n[hub.api.oidc]\nissuer = %q\n%s",
				sh.addr(), api, habits.start(t, &verified), strings.ReplaceAll(recipe, "/etc/spokefs", "~"))
			fingerprint := regexp.MustCompile(`sha256:\w+`).FindString(sh.start("hub hub.toml").await("ready\n"))
			sh.prints("user list --json --socket hub", "[")
			sh.run("user create alice --role admin --socket hub --oidc " + harness.DeviceUser)

			login := "login --oidc " + api + " --fingerprint " + fingerprint
			if out, err := sh.typing("", login); err == nil || !strings.Contains(out, "has not verified") {
				t.Errorf("an unverified address: %v: %s", err, out)
			}
			verified.Store(true)
			if out, err := sh.typing("", login); err != nil || !strings.Contains(out, "as alice (admin)") {
				t.Errorf("%v: %s", err, out)
			}
		})
	}
}
