package ops

import (
	"cmp"
	"net/http"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/cmd/spokefs/control/rest"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
)

// credentialOps manage what users sign in with, beside passwords.
func credentialOps() []Op {
	return []Op{
		{
			Call: "SetSMBPassword(r SMBPasswordRequest) SMBPassword",
			Doc:  "generates or removes a user's password for SMB.",
			Rule: gateway.Rule{
				Route: "POST /v1/users/smb-password", Action: "user.smb-password", Audit: change,
				Role: adminRole, PerTenant: true,
				Parse: gateway.SetSMBPassword,
			},
			REST: []rest.Route{
				rest.Handle("POST /users/{user}/smb-password", "CreateSMBPassword(user string) SMBPassword",
					"Generate a password for SMB, in place of the previous one. Only this answer has it. Users may generate their own.",
					func(r *request, _ none) (api.SMBPassword, error) {
						return r.Node.SetSMBPassword(r.Ctx, admin.SMBPasswordRequest{User: r.PathValue("user")})
					}).Answers(http.StatusCreated),
				rest.Handle("DELETE /users/{user}/smb-password", "RemoveSMBPassword(user string)",
					"Remove a password for SMB. Users may remove their own.",
					func(r *request, _ none) (none, error) {
						_, err := r.Node.SetSMBPassword(r.Ctx, admin.SMBPasswordRequest{User: r.PathValue("user"), Remove: true})
						return none{}, err
					}),
			},
		},
		{
			Call: "SSHKeys(user string) []system.SSHKey",
			Doc:  "lists a user's SSH keys.",
			Rule: gateway.Rule{
				Route: "GET /v1/ssh-keys", Action: "ssh-key.list",
				Role: adminRole, PerTenant: true,
				Parse: gateway.UserParameter,
			},
			REST: []rest.Route{
				rest.List("GET /users/{user}/ssh-keys", "SSHKeys(user string) []SSHKey",
					"List a user's SSH keys. Users may list their own.",
					func(r *request) ([]api.SSHKey, error) { return r.Node.SSHKeys(r.Ctx, r.PathValue("user")) },
					func(k api.SSHKey) string { return k.Fingerprint }),
			},
		},
		{
			Call: "AddSSHKey(r SSHKeyRequest) system.SSHKey",
			Doc:  "lets a public key sign in as a user. It replaces the comment of a key that the user already has.",
			Rule: gateway.Rule{
				Route: "POST /v1/ssh-keys", Action: "ssh-key.add", Audit: change,
				Role: adminRole, PerTenant: true,
				Parse: gateway.AddSSHKey,
			},
			REST: []rest.Route{
				rest.Handle("POST /users/{user}/ssh-keys", "AddSSHKey(user string, key NewSSHKey) SSHKey",
					"Let a public key sign in to SFTP as a user. Users may add their own.",
					func(r *request, k api.NewSSHKey) (api.SSHKey, error) {
						return r.Node.AddSSHKey(r.Ctx, admin.SSHKeyRequest{User: r.PathValue("user"), Key: k.Key})
					}).Answers(http.StatusCreated),
			},
		},
		{
			Call: "RemoveSSHKey(name SSHKeyName)",
			Doc:  "removes an SSH key, and ends the sessions that it has opened.",
			Rule: gateway.Rule{
				Route: "POST /v1/ssh-keys/remove", Action: "ssh-key.remove", Audit: change,
				Role: adminRole, PerTenant: true,
				Parse: gateway.OfUser(func(k *admin.SSHKeyName) string { return k.User }),
			},
			REST: []rest.Route{
				rest.Handle("DELETE /users/{user}/ssh-keys/{fingerprint}", "RemoveSSHKey(user, fingerprint string)",
					"Remove an SSH key. Users may remove their own.",
					func(r *request, _ none) (none, error) {
						return none{}, r.Node.RemoveSSHKey(r.Ctx, admin.SSHKeyName{
							User: r.PathValue("user"), Fingerprint: r.PathValue("fingerprint"),
						})
					}),
			},
		},
		{
			Call: "APITokens(user string) []APIToken",
			Doc:  "lists the unexpired tokens of a user, or of all users if user is \"\".",
			Rule: gateway.Rule{
				Route: "GET /v1/api-tokens", Action: "token.list",
				Role: adminRole, PerTenant: true,
				Parse: gateway.UserParameter,
			},
			REST: []rest.Route{
				rest.List("GET /tokens", "AllTokens() []Token",
					"List the tokens and sessions of all users.",
					tokens, tokenKey),
				rest.List("GET /users/{user}/tokens", "Tokens(user string) []Token",
					"List a user's tokens and sessions. Users may list their own.",
					tokens, tokenKey),
			},
		},
		{
			Call: "CreateAPIToken(r TokenRequest) APIToken",
			Doc:  "returns a new token with its secret.",
			Rule: gateway.Rule{
				Route: "POST /v1/api-tokens", Action: "token.create", Audit: change,
				Role: adminRole, PerTenant: true,
				Parse: gateway.OfUser(func(r *admin.TokenRequest) string { return r.User }),
			},
			REST: []rest.Route{
				rest.Handle("POST /users/{user}/tokens", "CreateToken(user string, r TokenRequest) Token",
					"Create an API token. Only this answer has its secret. Users may create their own.",
					func(r *request, t api.TokenRequest) (api.Token, error) {
						if err := refuseEmpty("roles", t.Roles); err != nil {
							return api.Token{}, err
						}
						return r.Node.CreateAPIToken(r.Ctx, admin.TokenRequest{
							User: r.PathValue("user"), Name: t.Name, TTL: cmp.Or(t.TTL, defaultTokenTTL), Roles: t.Roles,
						})
					}).Answers(http.StatusCreated),
			},
		},
		{
			Call: "RemoveAPIToken(t TokenName)",
			Doc:  "removes a token or ends a session.",
			Rule: gateway.Rule{
				Route: "POST /v1/api-tokens/remove", Action: "token.remove", Audit: change,
				Role: adminRole, PerTenant: true,
				Parse: gateway.RemoveToken,
			},
			REST: []rest.Route{
				rest.Handle("DELETE /users/{user}/tokens/{token}", "RemoveToken(user, token string)",
					"Remove a token or end a session. Users may remove their own.",
					func(r *request, _ none) (none, error) {
						return none{}, r.Node.RemoveAPIToken(r.Ctx, admin.TokenName{User: r.PathValue("user"), Name: r.PathValue("token")})
					}),
			},
		},
		{
			Call: "CreateSignInLink(r SignInLinkRequest) SignInLink",
			Doc:  "returns a link that signs one browser in to the console.",
			Rule: gateway.Rule{
				Route: "POST /v1/sign-in-links", Action: "session.link", Audit: change,
				Role:  adminRole,
				Parse: gateway.OfUser(func(r *admin.SignInLinkRequest) string { return r.User }),
			},
		},
	}
}

const defaultTokenTTL = 90 * 24 * time.Hour

func tokens(r *request) ([]api.Token, error) { return r.Node.APITokens(r.Ctx, r.PathValue("user")) }

func tokenKey(t api.Token) string { return t.User + "\x00" + t.Name }
