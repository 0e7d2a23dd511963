package rest

import (
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"fmt"
	"hash/crc32"
	"net"
	"net/http"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
)

// A browser holds its session's token in two random halves whose XOR is the token: a cookie that scripts cannot read,
// and a CSRF token that the page sends in a header. Browsers also send a cookie to the other ports of its host, such as
// a spoke's files API, so the cookie alone must be worth nothing.

var halfEncoding = base64.RawURLEncoding

func splitToken(token string) (cookie, csrf string) {
	pad, masked := make([]byte, len(token)), make([]byte, len(token))
	rand.Read(pad)
	subtle.XORBytes(masked, []byte(token), pad)
	return halfEncoding.EncodeToString(masked), halfEncoding.EncodeToString(pad)
}

// joinToken returns "" unless the halves are well-formed.
func joinToken(cookie, csrf string) string {
	masked, cookieErr := halfEncoding.DecodeString(cookie)
	pad, csrfErr := halfEncoding.DecodeString(csrf)
	if cookieErr != nil || csrfErr != nil || len(masked) != len(pad) {
		return ""
	}
	subtle.XORBytes(masked, masked, pad)
	return string(masked)
}

// cookieName depends on the port and a proxy's path, so that hubs on one host do not replace each other's sessions.
func cookieName(r *http.Request) string {
	name := "__Host-spokefs"
	if _, port, err := net.SplitHostPort(r.Host); err == nil {
		name += "-" + port
	}
	if prefix := r.Header.Get("X-Forwarded-Prefix"); prefix != "" {
		name += fmt.Sprintf("-%08x", crc32.ChecksumIEEE([]byte(prefix)))
	}
	return name
}

// setCookie removes the cookie if lifetime is negative.
func setCookie(w http.ResponseWriter, r *http.Request, value string, lifetime time.Duration) {
	http.SetCookie(w, &http.Cookie{
		Name: cookieName(r), Value: value, Path: "/", MaxAge: int(lifetime / time.Second),
		Secure: true, HttpOnly: true, SameSite: http.SameSiteStrictMode,
	})
}

// checkOrigin refuses a change that a browser makes for a page of another origin.
func checkOrigin(r *http.Request) error {
	if new(http.CrossOriginProtection).Check(r) != nil {
		return &gateway.Refusal{Status: http.StatusForbidden, Reason: "the request comes from a page of another origin"}
	}
	return nil
}

// endReplacedSession ends the session that a browser still has when it signs in, because nobody could sign out of it afterwards.
func (s *Server) endReplacedSession(r *Request) {
	cookie, err := r.Cookie(cookieName(r.Request))
	if err != nil {
		return
	}
	earlier, ok := s.hub.Identify(joinToken(cookie.Value, r.Header.Get(api.CSRFHeader)))
	if !ok || !earlier.Session {
		return
	}
	node := s.gateway.Client(gateway.Caller{Identity: earlier, From: r.RemoteAddr}, "")
	if err := node.RemoveAPIToken(r.Ctx, admin.TokenName{User: earlier.User, Name: earlier.Token}); err != nil {
		s.log.Warn("cannot end a browser's earlier session", "user", earlier.User, "err", err)
	}
}

// authenticate returns the caller of a request that has a bearer token, or both halves of a browser's session.
func (s *Server) authenticate(w http.ResponseWriter, r *http.Request, route *Route) (gateway.Caller, error) {
	cookie, err := r.Cookie(cookieName(r))
	if err != nil || r.Header.Get("Authorization") != "" {
		return s.gateway.Authenticate(w, r, route.Rule.WithoutQuorum)
	}
	if err := checkOrigin(r); err != nil {
		return gateway.Caller{}, err
	}
	csrf := r.Header.Get(api.CSRFHeader)
	if route.fromForm && csrf == "" {
		csrf = formToken(r)
	}
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+joinToken(cookie.Value, csrf))
	caller, err := s.gateway.Authenticate(w, r, route.Rule.WithoutQuorum)
	if err == nil && route.ID == "SignOut" {
		setCookie(w, r, "", -time.Second)
	}
	return caller, err
}
