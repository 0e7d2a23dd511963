package node

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/login"
	"github.com/spokefs/spokefs/fabric/access/password"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
)

const filePassword = "a long password"

func (f *testFabric) fileUser(u admin.User) {
	f.t.Helper()
	noError(f.t, f.hubs[0].socket.SetUser(f.t.Context(), u))
	noError(f.t, f.hubs[0].socket.SetPassword(f.t.Context(), admin.PasswordChange{User: u.Name, Password: filePassword}))
}

func TestSpokesSignUsersIn(t *testing.T) {
	testenv.Long(t)
	f := newFabric(t, 1, "")
	f.namespace("data")
	hub, ctx := f.hubs[0].socket, t.Context()
	for name, n := range map[string]*fabricNode{"colocated": f.hubs[0], "remote": f.spoke("west", "data")} {
		alice := admin.User{Name: "alice-" + name, UID: new(uint32(1001)), GIDs: []uint32{100}}
		f.fileUser(alice)
		f.fileUser(admin.User{Name: "no-uid"})
		token, err := hub.CreateAPIToken(ctx, admin.TokenRequest{User: alice.Name, Name: "all", TTL: time.Hour})
		noError(t, err)
		narrow, err := hub.CreateAPIToken(ctx, admin.TokenRequest{User: alice.Name, Name: "narrow", TTL: time.Hour, Roles: roles("viewer")})
		noError(t, err)
		logins := n.logins()
		var open []context.Context
		for _, c := range []struct{ user, secret, refusal string }{
			{alice.Name, filePassword, ""},
			{"", token.Secret, ""},
			{alice.Name, "another password", "wrong user name or password"},
			{"no-uid", filePassword, "has no uid"},
			{"no-uid", token.Secret, "another user's"},
			{"", narrow.Secret, "limited to roles"},
		} {
			s, err := logins.WithSecret(ctx, "http", login.Request{User: c.user, Secret: c.secret, From: "192.0.2.1:1"})
			switch {
			case c.refusal == "" && err == nil && s.UID == 1001:
				watched, stop := logins.Watch(ctx, s)
				defer stop()
				open = append(open, watched)
			case c.refusal == "" || !errors.Is(err, fabric.Denied) || !strings.Contains(err.Error(), c.refusal):
				t.Fatalf("%s: %+v: got %v", name, c, err)
			}
		}
		noError(t, hub.RemoveAPIToken(ctx, admin.TokenName{User: alice.Name, Name: "all"}))
		harness.Eventually(t, "the token's session ends", func() error { return unless(open[1].Err() != nil) })
		noError(t, open[0].Err())
		alice.Disabled = true
		noError(t, hub.SetUser(ctx, alice))
		harness.Eventually(t, "the disabled user's session ends", func() error { return unless(open[0].Err() != nil) })
	}
}

func unless(ok bool) error {
	if ok {
		return nil
	}
	return errors.New("not yet")
}

func TestUsersManageTheirFileCredentials(t *testing.T) {
	testenv.Long(t)
	f := newFabric(t, 1, withAPI)
	f.namespace("data")
	hub, ctx, west := f.hubs[0].socket, t.Context(), f.spoke("west", "data")
	alice := f.client(f.user("alice", "", ""), f.hubs[0])
	public, _, err := ed25519.GenerateKey(nil)
	noError(t, err)
	parsed, err := ssh.NewPublicKey(public)
	noError(t, err)
	line := strings.TrimSpace(string(ssh.MarshalAuthorizedKey(parsed)))
	for _, bad := range []string{"", "words", `from="10.0.0.1" ` + line, line + "\n" + line} {
		if _, err := alice.AddSSHKey(ctx, "alice", api.NewSSHKey{Key: bad}); !errors.Is(err, fabric.Invalid) {
			t.Errorf("the key %q: %v", bad, err)
		}
	}
	key, err := alice.AddSSHKey(ctx, "alice", api.NewSSHKey{Key: line + " lap\x1btop"})
	noError(t, err)
	smb, err := alice.CreateSMBPassword(ctx, "alice")
	noError(t, err)
	noError(t, hub.SetUser(ctx, admin.User{Name: "alice", UID: new(uint32(7))})) // keeps both
	if all, err := alice.SSHKeys(ctx, "alice"); err != nil || len(all) != 1 || all[0].Comment != "laptop" || all[0].Fingerprint != ssh.FingerprintSHA256(parsed) {
		t.Fatalf("keys: %+v, %v", all, err)
	}

	logins := west.logins()
	expect := func(what string, hasKey bool, hash string) {
		harness.Eventually(t, what, func() error {
			_, err := logins.WithKey("alice", key.Fingerprint)
			if u := logins.Users()["alice"]; u == nil || u.NTHash != hash || (err == nil) != hasKey {
				return fmt.Errorf("%+v", u)
			}
			return nil
		})
	}
	expect("the spoke has the key and the hash", true, password.NTHash(smb.Password))
	noError(t, hub.SetGrant(ctx, admin.Grant{Spoke: "west", Grant: system.Grant{Namespace: "data", Protocols: []string{"sftp"}}}))
	expect("a spoke without SMB has no hash", true, "")
	noError(t, alice.RemoveSSHKey(ctx, "alice", key.Fingerprint))
	expect("the key is gone", false, "")
	noError(t, hub.SetGrant(ctx, admin.Grant{Spoke: "west", Grant: system.Grant{Namespace: "data", Protocols: []string{"nfs"}}}))
	harness.Eventually(t, "a spoke with only NFS knows no users", func() error { return unless(len(logins.Users()) == 0) })
	if _, err := west.remote.CheckSignIn(ctx, []byte(`{"user":"alice","secret":"guess"}`)); !errors.Is(err, fabric.Denied) {
		t.Errorf("it can test passwords: %v", err)
	}
}
