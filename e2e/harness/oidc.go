package harness

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/coreos/go-oidc/v3/oidc/oidctest"
)

// DeviceUser is who confirms every code of an OIDC's device flow.
const DeviceUser = "alice@example.org"

// OIDC is a mock identity provider on loopback, for the client "spokefs".
type OIDC struct {
	URL string
	key *ecdsa.PrivateKey
}

// StartOIDC starts a provider that runs until the test ends.
func StartOIDC(t TB) *OIDC {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	o := &OIDC{server.URL, key}
	for path, answer := range map[string]map[string]any{
		"/.well-known/openid-configuration": {"issuer": o.URL, "jwks_uri": o.URL + "/keys", "token_endpoint": o.URL + "/token",
			"device_authorization_endpoint": o.URL + "/device", "id_token_signing_alg_values_supported": []string{oidc.ES256}},
		"/device": {"device_code": "device", "user_code": "ABCD", "verification_uri": o.URL + "/confirm", "interval": 1},
		"/token":  {"access_token": "unused", "id_token": o.IDToken(map[string]any{"email": DeviceUser})},
	} {
		mux.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			json.NewEncoder(w).Encode(answer)
		})
	}
	mux.Handle("/keys", &oidctest.Server{PublicKeys: []oidctest.PublicKey{{PublicKey: key.Public(), KeyID: "key", Algorithm: oidc.ES256}}})
	return o
}

// IDToken returns a token that is valid unless claims say otherwise.
func (o *OIDC) IDToken(claims map[string]any) string {
	all := map[string]any{"iss": o.URL, "aud": "spokefs", "sub": "subject", "exp": time.Now().Add(time.Hour).Unix(), "email_verified": true}
	maps.Copy(all, claims)
	text, _ := json.Marshal(all)
	return oidctest.SignIDToken(o.key, "key", oidc.ES256, string(text))
}
