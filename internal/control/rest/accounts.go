package rest

import (
	"cmp"
	"encoding/json"
	"encoding/pem"
	"net/http"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
)

const defaultTokenTTL = 90 * 24 * time.Hour

func accountRoutes() []Route {
	users, userName := func(r *request) ([]api.User, error) { return r.node.Users(r.ctx) }, func(u api.User) string { return u.Name }
	groups, groupName := func(r *request) ([]api.Group, error) { return r.node.Groups(r.ctx) }, func(g api.Group) string { return g.Name }
	tokens := func(r *request) ([]api.Token, error) { return r.node.APITokens(r.ctx, r.PathValue("user")) }
	tokenKey := func(t api.Token) string { return t.User + "\x00" + t.Name }
	return []Route{
		route("GET /openapi.json", "OpenAPI", "", "Get this API's OpenAPI document.",
			func(*request, none) (json.RawMessage, error) { return OpenAPI(), nil }).public(),
		route("GET /sign-in", "SignInOptions", "", "Get the hub's certificate authority and identity provider.", signInOptions).public(),
		route("POST /sessions", "SignIn", "", "Sign in with a password or an OIDC ID token. The answer's `secret` is a bearer token.", signIn).
			public().answers(http.StatusCreated),
		route("GET /session", "Identity", "", "Get the caller's user and roles.",
			func(r *request, _ none) (api.Identity, error) { return r.caller.Identity, nil }),
		route("DELETE /session", "SignOut", "", "Remove the token of this request.", func(r *request, _ none) (none, error) {
			return none{}, r.node.RemoveAPIToken(r.ctx, admin.TokenName{User: r.caller.User, Name: r.caller.Token})
		}),

		collection("GET /users", "Users", "GET /v1/users", "List the users.", users, userName),
		item("GET /users/{user}", "User", "GET /v1/users", "Get a user.", users, userName),
		route("PUT /users/{user}", "PutUser", "POST /v1/users", "Create or replace a user. The passwords, SSH keys and tokens stay.",
			func(r *request, u api.User) (api.User, error) {
				if err := cmp.Or(r.authorize(""), r.named("user", &u.Name)); err != nil {
					return u, err
				}
				return upsert(r, "user", users, userName, func() error { return r.node.SetUser(r.ctx, u) })
			}).creates(),
		route("DELETE /users/{user}", "RemoveUser", "POST /v1/users/remove", "Remove a user and the user's tokens.",
			func(r *request, _ none) (none, error) { return none{}, r.node.RemoveUser(r.ctx, r.PathValue("user")) }),
		route("PUT /users/{user}/password", "PutPassword", "POST /v1/users/password", "Set or remove a password, and end the user's sessions. Users may change their own.",
			func(r *request, p api.PasswordChange) (none, error) {
				if len(r.body) == 0 {
					return none{}, invalid(`the body is required; {"password": ""} removes the password`)
				}
				return none{}, r.node.SetPassword(r.ctx, admin.PasswordChange{User: r.PathValue("user"), Password: p.Password, Current: p.Current})
			}),

		route("POST /users/{user}/smb-password", "CreateSMBPassword", "POST /v1/users/smb-password", "Generate a password for SMB, in place of the previous one. Only this answer has it. Users may generate their own.",
			func(r *request, _ none) (api.SMBPassword, error) {
				return r.node.SetSMBPassword(r.ctx, admin.SMBPasswordRequest{User: r.PathValue("user")})
			}).answers(http.StatusCreated),
		route("DELETE /users/{user}/smb-password", "RemoveSMBPassword", "POST /v1/users/smb-password", "Remove a password for SMB. Users may remove their own.",
			func(r *request, _ none) (none, error) {
				_, err := r.node.SetSMBPassword(r.ctx, admin.SMBPasswordRequest{User: r.PathValue("user"), Remove: true})
				return none{}, err
			}),
		collection("GET /users/{user}/ssh-keys", "SSHKeys", "GET /v1/ssh-keys", "List a user's SSH keys. Users may list their own.",
			func(r *request) ([]api.SSHKey, error) { return r.node.SSHKeys(r.ctx, r.PathValue("user")) }, func(k api.SSHKey) string { return k.Fingerprint }),
		route("POST /users/{user}/ssh-keys", "AddSSHKey", "POST /v1/ssh-keys", "Let a public key sign in to SFTP as a user. Users may add their own.",
			func(r *request, k api.NewSSHKey) (api.SSHKey, error) {
				return r.node.AddSSHKey(r.ctx, admin.SSHKeyRequest{User: r.PathValue("user"), Key: k.Key})
			}).answers(http.StatusCreated),
		route("DELETE /users/{user}/ssh-keys/{fingerprint}", "RemoveSSHKey", "POST /v1/ssh-keys/remove", "Remove an SSH key. Users may remove their own.",
			func(r *request, _ none) (none, error) {
				return none{}, r.node.RemoveSSHKey(r.ctx, admin.SSHKeyName{User: r.PathValue("user"), Fingerprint: r.PathValue("fingerprint")})
			}),

		collection("GET /tokens", "AllTokens", "GET /v1/api-tokens", "List the tokens and sessions of all users.", tokens, tokenKey),
		collection("GET /users/{user}/tokens", "Tokens", "GET /v1/api-tokens", "List a user's tokens and sessions. Users may list their own.", tokens, tokenKey),
		route("POST /users/{user}/tokens", "CreateToken", "POST /v1/api-tokens", "Create an API token. Only this answer has its secret. Users may create their own.",
			func(r *request, t api.TokenRequest) (api.Token, error) {
				return r.node.CreateAPIToken(r.ctx, admin.TokenRequest{User: r.PathValue("user"), Name: t.Name, TTL: cmp.Or(t.TTL, defaultTokenTTL), Roles: t.Roles})
			}).answers(http.StatusCreated),
		route("DELETE /users/{user}/tokens/{token}", "RemoveToken", "POST /v1/api-tokens/remove", "Remove a token or end a session. Users may remove their own.",
			func(r *request, _ none) (none, error) {
				return none{}, r.node.RemoveAPIToken(r.ctx, admin.TokenName{User: r.PathValue("user"), Name: r.PathValue("token")})
			}),

		collection("GET /groups", "Groups", "GET /v1/groups", "List the groups.", groups, groupName),
		item("GET /groups/{group}", "Group", "GET /v1/groups", "Get a group.", groups, groupName),
		route("PUT /groups/{group}", "PutGroup", "POST /v1/groups", "Create or replace a group.", func(r *request, g api.Group) (api.Group, error) {
			if err := cmp.Or(r.authorize(""), r.named("group", &g.Name)); err != nil {
				return g, err
			}
			return upsert(r, "group", groups, groupName, func() error { return r.node.SetGroup(r.ctx, g) })
		}).creates(),
		route("DELETE /groups/{group}", "RemoveGroup", "POST /v1/groups/remove", "Remove a group.",
			func(r *request, _ none) (none, error) { return none{}, r.node.RemoveGroup(r.ctx, r.PathValue("group")) }),
	}
}

func signInOptions(r *request, _ none) (api.SignInOptions, error) {
	o := api.SignInOptions{Authority: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: r.server.hub.Authority()}))}
	if c := r.server.cfg.OIDC; c.Issuer != "" {
		o.OIDC = &api.OIDCProvider{Issuer: c.Issuer, ClientID: c.ClientID, Scopes: c.Scopes}
	}
	return o, nil
}

func signIn(r *request, c api.Credentials) (api.Token, error) {
	http.NewResponseController(r.w).SetReadDeadline(time.Time{}) // the body has been read
	s := r.server
	switch {
	case c.IDToken == "" && c.User != "":
		return s.gateway.SignInWithPassword(r.ctx, r.RemoteAddr, c.User, c.Password, s.cfg.Session.Duration)
	case c.IDToken == "" || c.User+c.Password != "":
		return api.Token{}, invalid("give either user and password, or id_token")
	case s.cfg.OIDC.Issuer == "":
		return api.Token{}, invalid("this hub node has no [hub.api.oidc]")
	}
	return s.gateway.SignInWithOIDC(r.ctx, r.RemoteAddr, s.cfg.Session.Duration, func() (string, []string, error) {
		return s.oidc.verify(r.ctx, c.IDToken)
	})
}
