package node

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
)

func TestPasswordsAndOwnTokens(t *testing.T) {
	f, ctx := newFabric(t, 1, withAPI), t.Context()
	hub := f.hubs[0]
	rootToken := f.user("root", "admin", "")
	root, anonymous := f.client(rootToken, hub), f.client("", hub)
	const first, second = "the first password", "the second password"
	got(root.PutGroup(ctx, api.Group{Name: "ops", Roles: roles("operator")})).must(t)
	alice := got(root.PutUser(ctx, api.User{Name: "alice", Groups: []string{"ops"}, UID: new(uint32(1000)), GIDs: []uint32{100}})).must(t)
	wantCode(t, "a short password", root.PutPassword(ctx, "alice", api.PasswordChange{Password: "short"}), fabric.Invalid)
	noError(t, root.PutPassword(ctx, "alice", api.PasswordChange{Password: first}))

	session := got(anonymous.SignIn(ctx, api.Credentials{User: "alice", Password: first})).must(t)
	own := f.client(session.Secret, hub)
	equal(t, "roles", fmt.Sprint(got(own.Identity(ctx)).must(t).Roles), "[operator]")
	limited := got(own.CreateToken(ctx, "alice", api.TokenRequest{Name: "ci", Roles: roles("viewer")})).must(t)
	narrow := f.client(limited.Secret, hub)
	equal(t, "own tokens", len(got(own.Tokens(ctx, "alice")).must(t)), 2)
	for what, err := range map[string]error{
		"a token for somebody else":     got(own.CreateToken(ctx, "root", api.TokenRequest{Name: "x"})).err,
		"a wider token":                 got(narrow.CreateToken(ctx, "alice", api.TokenRequest{Name: "x"})).err,
		"a password by a narrow token":  narrow.PutPassword(ctx, "alice", api.PasswordChange{Password: second, Current: first}),
		"a password without the old":    own.PutPassword(ctx, "alice", api.PasswordChange{Password: second}),
		"a role for oneself":            got(own.PutUser(ctx, api.User{Name: "alice", Roles: roles("admin")})).err,
		"a user without a password":     got(anonymous.SignIn(ctx, api.Credentials{User: "root"})).err,
		"a password in place of a name": got(anonymous.SignIn(ctx, api.Credentials{User: first, Password: "alice"})).err,
	} {
		wantCode(t, what, err, fabric.Denied)
	}
	noError(t, own.PutPassword(ctx, "alice", api.PasswordChange{Password: second, Current: first}))
	wantCode(t, "a session from the old password", got(own.Identity(ctx)).err, fabric.Denied)

	alice.Disabled = true
	equal(t, "the password stays", got(root.PutUser(ctx, alice)).must(t).HasPassword, true)
	wantCode(t, "a disabled user's token", got(narrow.Identity(ctx)).err, fabric.Denied)
	wantCode(t, "a disabled user's password", got(anonymous.SignIn(ctx, api.Credentials{User: "alice", Password: second})).err, fabric.Denied)
	alice.Disabled = false
	got(root.PutUser(ctx, alice)).must(t)
	noError(t, root.RemoveGroup(ctx, got(root.Group(ctx, "ops")).must(t).Name))
	equal(t, "roles without the group", len(got(narrow.Identity(ctx)).must(t).Roles), 0)
	equal(t, "groups", len(got(root.User(ctx, "alice")).must(t).Groups)+len(got(root.Groups(ctx)).must(t)), 0)
	noError(t, narrow.SignOut(ctx))
	equal(t, "tokens", len(got(root.AllTokens(ctx)).must(t)), 1)

	raw := f.raw(hub)
	harness.Eventually(t, "failures are limited", func() error {
		raw.do("wrong", "GET /api/v1/status")
		status, answer, h := raw.do("", `POST /api/v1/sessions {"user":"alice","password":"`+second+`"}`)
		if status == http.StatusTooManyRequests && h.Get("Retry-After") != "" {
			return nil
		}
		return errors.New(answer)
	})
	noError(t, root.RemoveUser(ctx, "alice")) // a valid token from the same address still works
	equal(t, "users", len(got(root.Users(ctx)).must(t)), 1)

	hub.stop()
	noError(t, filepath.WalkDir(f.dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		content := string(got(os.ReadFile(path)).must(t))
		for _, secret := range []string{first, second, session.Secret, limited.Secret, rootToken} {
			if strings.Contains(content, secret) {
				t.Errorf("%s has the secret %q", path, secret)
			}
		}
		return nil
	}))
}

func TestOIDC(t *testing.T) {
	provider, stranger := harness.StartOIDC(t), harness.StartOIDC(t)
	f, ctx := newFabric(t, 1, withAPI+fmt.Sprintf("api.oidc = {issuer = %q, client_id = 'spokefs'}\n", provider.URL)), t.Context()
	hub := f.hubs[0]
	anonymous := f.client("", hub)
	noError(t, hub.socket.SetGroup(ctx, admin.UserGroup{Name: "ops", Roles: roles("operator"), OIDC: "Storage Team"}))
	noError(t, hub.socket.SetUser(ctx, admin.User{Name: "alice", Roles: roles("admin"), OIDC: "alice@example.org"}))
	noError(t, hub.socket.SetUser(ctx, admin.User{Name: "carol", Disabled: true, OIDC: "carol@example.org"}))
	type claims = map[string]any
	signIn := func(idToken string) (*api.Client, error) {
		session, err := anonymous.SignIn(ctx, api.Credentials{IDToken: idToken})
		return f.client(session.Secret, hub), err
	}
	describe := func(c *api.Client) string {
		who := got(c.Identity(ctx)).must(t)
		return fmt.Sprint(who.User, " ", who.Roles)
	}
	equal(t, "a user", describe(got(signIn(provider.IDToken(claims{"email": "alice@example.org"}))).must(t)), "alice [admin]")
	bob := got(signIn(provider.IDToken(claims{"email": "bob@example.org", "groups": []string{"other", "Storage Team"}}))).must(t)
	equal(t, "a member of a group", describe(bob), "oidc:bob@example.org [operator]")
	wantCode(t, "a token that would outlive the membership", got(bob.CreateToken(ctx, "oidc:bob@example.org", api.TokenRequest{Name: "x"})).err, fabric.NotExist)
	got(signIn(provider.IDToken(claims{"email": "alice@example.org", "email_verified": "true"}))).must(t)
	// The hub limits an address after ten failures, and this test has that many.
	for what, idToken := range map[string]string{
		"unknown":         provider.IDToken(claims{"email": "alice", "groups": []string{"ops"}}),
		"disabled":        provider.IDToken(claims{"email": "carol@example.org", "groups": "Storage Team"}),
		"in another case": provider.IDToken(claims{"email": "Carol@example.org", "groups": "Storage Team"}),
		"unverified":      provider.IDToken(claims{"email": "alice@example.org", "email_verified": false}),
		"unverified text": provider.IDToken(claims{"email": "alice@example.org", "email_verified": "false"}),
		"expired":         provider.IDToken(claims{"email": "alice@example.org", "exp": 1}),
		"other audience":  provider.IDToken(claims{"email": "alice@example.org", "aud": "other"}),
		"other signature": stranger.IDToken(claims{"email": "alice@example.org", "iss": provider.URL}),
		"without a name":  provider.IDToken(claims{"groups": "Storage Team"}),
	} {
		wantCode(t, what, got(signIn(idToken)).err, fabric.Denied)
	}
	noError(t, hub.socket.RemoveGroup(ctx, "ops"))
	equal(t, "after the group is gone", describe(bob), "oidc:bob@example.org []")
	noError(t, hub.socket.SetUser(ctx, admin.User{Name: "bob", Disabled: true, OIDC: "Bob@example.org"}))
	wantCode(t, "a session from before the user was disabled", got(bob.Identity(ctx)).err, fabric.Denied)
}

func TestOwnCertificate(t *testing.T) {
	key := got(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)).must(t)
	template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	der := got(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)).must(t)
	file := filepath.Join(t.TempDir(), "api.pem")
	cert := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	noError(t, os.WriteFile(file, append(cert, pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: got(x509.MarshalECPrivateKey(key)).must(t)})...), 0o600))
	f := newFabric(t, 1, withAPI+fmt.Sprintf("api.cert_file = %q\napi.key_file = %[1]q\n", file))
	e, roots := f.hubs[0].apiEndpoint(), x509.NewCertPool()
	roots.AppendCertsFromPEM(cert)
	for _, try := range []struct {
		cfg api.Config
		ok  bool
	}{{api.Config{RootCAs: roots}, true}, {api.Config{Fingerprint: e.Note}, true}, {api.Config{}, false}, {api.Config{Fingerprint: strings.Repeat("0", 64)}, false}} {
		try.cfg.URLs = []string{e.Address}
		if _, err := got(api.New(try.cfg)).must(t).SignInOptions(t.Context()); (err == nil) != try.ok {
			t.Errorf("%+v: %v", try.cfg, err)
		}
	}
}
