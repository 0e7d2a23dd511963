package rest

import (
	"encoding/json"
	"encoding/pem"
	"net/http"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/control/console"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
)

// sessionRoutes need no role, and so have no operation.
func sessionRoutes() []Route {
	return []Route{
		Handle("GET /openapi.json", "OpenAPI() json.RawMessage",
			"Get this API's OpenAPI document.",
			func(r *Request, _ None) (json.RawMessage, error) { return OpenAPI(r.server.routes), nil }).public(),
		Handle("GET /sign-in", "SignInOptions() SignInOptions",
			"Get the hub's certificate authority and identity provider.",
			signInOptions).public(),
		Handle("POST /sessions", "SignIn(with Credentials) Token",
			"Sign in with a password or an OIDC ID token. The answer's `secret` is a bearer token.",
			signIn).
			public().Answers(http.StatusCreated),
		Handle("GET /session", "Identity() Identity",
			"Get the caller's user and roles.",
			func(r *Request, _ None) (api.Identity, error) { return r.Caller.Identity, nil }),
		Handle("DELETE /session", "SignOut()",
			"Remove the token of this request.",
			func(r *Request, _ None) (None, error) {
				return None{}, r.Node.RemoveAPIToken(r.Ctx, admin.TokenName{User: r.Caller.User, Name: r.Caller.Token})
			}),
		Handle("POST /browser-sessions", "BrowserSignIn(with BrowserCredentials) BrowserSession",
			"Sign in a browser with a password, a one-time link or the code of an OIDC provider. "+
				"Later requests need the cookie that this sets, and `csrf_token` in the header `"+api.CSRFHeader+"`.",
			browserSignIn).public().Answers(http.StatusCreated),
		Handle("POST /browser-sessions/oidc", "StartOIDC(r OIDCStartRequest) OIDCStart",
			"Get the address at which a browser signs in at the identity provider. The hub stores nothing.",
			func(r *Request, start api.OIDCStartRequest) (api.OIDCStart, error) {
				http.NewResponseController(r.w).SetReadDeadline(time.Time{}) // the body has been read
				return r.server.oidc.start(start.RedirectURI)
			}).public(),
	}
}

func signInOptions(r *Request, _ None) (api.SignInOptions, error) {
	o := api.SignInOptions{Authority: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: r.Hub.Authority()}))}
	if c := r.server.cfg.OIDC; c.Issuer != "" {
		o.OIDC = &api.OIDCProvider{
			Issuer: c.Issuer, ClientID: c.ClientID, Scopes: c.Scopes, PublicSecret: c.PublicSecret, WantsAccessToken: true,
		}
	}
	return o, nil
}

func signIn(r *Request, c api.Credentials) (api.Token, error) {
	http.NewResponseController(r.w).SetReadDeadline(time.Time{}) // the body has been read
	s := r.server
	switch {
	case c.IDToken == "" && c.User != "":
		return s.gateway.SignInWithPassword(r.Ctx, r.RemoteAddr, c.User, c.Password, s.cfg.Session.Duration)
	case c.IDToken == "" || c.User+c.Password != "":
		return api.Token{}, Invalid("give either user and password, or id_token")
	}
	return s.gateway.SignInWithOIDC(r.Ctx, r.RemoteAddr, s.cfg.Session.Duration, func() (string, []string, error) {
		return s.oidc.verify(r.Ctx, proof{idToken: c.IDToken, accessToken: c.AccessToken, clientID: s.cfg.OIDC.ClientID})
	})
}

func browserSignIn(r *Request, c api.BrowserCredentials) (session api.BrowserSession, err error) {
	if err := checkOrigin(r.Request); err != nil {
		return session, err
	}
	http.NewResponseController(r.w).SetReadDeadline(time.Time{}) // the body has been read
	s, lifetime := r.server, r.server.cfg.Session.Duration
	var token api.Token
	switch {
	case c.OIDC != nil && c.Link+c.User+c.Password == "":
		token, err = s.gateway.SignInWithOIDC(r.Ctx, r.RemoteAddr, lifetime, func() (string, []string, error) {
			return s.oidc.redeem(r.Ctx, *c.OIDC)
		})
	case c.OIDC == nil && c.Link == "" && c.User != "":
		token, err = s.gateway.SignInWithPassword(r.Ctx, r.RemoteAddr, c.User, c.Password, lifetime)
	case c.OIDC == nil && c.Link != "" && c.User+c.Password == "":
		token, err = s.gateway.SignInWithLink(r.Ctx, r.RemoteAddr, lifetime, func() (console.Holder, bool) {
			return s.links.Redeem(c.Link, time.Now())
		})
	default:
		err = Invalid("give either user and password, or link, or oidc")
	}
	if err != nil {
		return session, err
	}
	s.endReplacedSession(r)
	cookie, csrf := splitToken(token.Secret)
	setCookie(r.w, r.Request, cookie, lifetime)
	return api.BrowserSession{CSRFToken: csrf, Expires: token.Expires}, nil
}
