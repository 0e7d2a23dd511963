package rest

import (
	"net/http"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
)

func consoleRoutes() []Route {
	return []Route{
		route("POST /browser-sessions", "BrowserSignIn", "", "Sign in a browser with a password or a one-time link. Later requests need the cookie that this sets, and `csrf_token` in the header `"+api.CSRFHeader+"`.",
			browserSignIn).public().answers(http.StatusCreated),
		route("GET /egress-price", "EgressPrice", "GET /v1/egress-price", "Get the price at which the console shows the cost of traffic.",
			func(r *request, _ none) (api.EgressPrice, error) { return r.node.EgressPrice(r.ctx) }),
		route("PUT /egress-price", "PutEgressPrice", "POST /v1/egress-price", "Set the price at which the console shows the cost of traffic.",
			func(r *request, p api.EgressPrice) (api.EgressPrice, error) {
				return p, r.node.SetEgressPrice(r.ctx, p)
			}),
		collection("GET /hub/nodes/{node}/prefetch", "HubNodePrefetchReports", "GET /v1/jobs", "List what prefetch does for the jobs that read at a hub node. It needs the role in the whole hub.",
			func(r *request) ([]admin.PrefetchReport, error) {
				if err := r.authorize(""); err != nil {
					return nil, err
				}
				return r.node.At(r.PathValue("node")).Jobs(r.ctx)
			}, func(p admin.PrefetchReport) string { return p.Namespace }),
	}
}

func browserSignIn(r *request, c api.BrowserCredentials) (session api.BrowserSession, err error) {
	if err := checkOrigin(r.Request); err != nil {
		return session, err
	}
	http.NewResponseController(r.w).SetReadDeadline(time.Time{}) // the body has been read
	s, lifetime := r.server, r.server.cfg.Session.Duration
	var token api.Token
	switch {
	case c.Link == "" && c.User != "":
		token, err = s.gateway.SignInWithPassword(r.ctx, r.RemoteAddr, c.User, c.Password, lifetime)
	case c.Link != "" && c.User+c.Password == "":
		token, err = s.gateway.SignInWithLink(r.ctx, r.RemoteAddr, lifetime, func() (user, tenant string, ok bool) {
			holder, ok := s.links.Redeem(c.Link, time.Now())
			return holder.User, holder.Tenant, ok
		})
	default:
		err = invalid("give either user and password, or link")
	}
	if err != nil {
		return session, err
	}
	cookie, csrf := splitToken(token.Secret)
	setCookie(r.w, r.Request, cookie, lifetime)
	return api.BrowserSession{CSRFToken: csrf, Expires: token.Expires}, nil
}
