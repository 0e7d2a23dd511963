package s3

import (
	"context"
	"net/http"
	"net/netip"

	"github.com/gofiber/fiber/v3"
	"github.com/valyala/fasthttp"

	"github.com/spokefs/spokefs/fabric"
)

// verifiedKey marks a request that has reached the store, so that its account is more than a claim.
type verifiedKey struct{}

// markVerified notes that a request's account is proven, for the audit and for the key's time of last use.
func (s *store) markVerified(ctx context.Context) {
	if request, ok := ctx.(*fasthttp.RequestCtx); ok {
		request.SetUserValue(verifiedKey{}, true)
	}
	if access := account(ctx).Access; access != "" {
		s.keys.Used(access)
	}
}

// originOf describes a request's caller for the access audit.
func originOf(ctx context.Context) fabric.Origin {
	o := fabric.Origin{Protocol: "s3", UID: cred(context.Background()).UID}
	if request, ok := ctx.(*fasthttp.RequestCtx); ok {
		o.Client, _ = netip.AddrFromSlice(request.RemoteIP())
		if request.UserValue(verifiedKey{}) != nil {
			o.User, o.UID = account(ctx).Access, cred(ctx).UID
		}
	}
	return o
}

// auditRefusals returns the middleware that records the requests that signatures, keys, policies and ACLs refuse.
func auditRefusals(portals fabric.Portals, next fiber.Handler) fiber.Handler {
	const maxKey = 1024
	return func(c fiber.Ctx) error {
		r := resourceOf(c.Request())
		err := next(c)
		if c.Response().StatusCode() != http.StatusForbidden {
			return err
		}
		action := fabric.ActionWrite
		switch h := &c.Request().Header; {
		case h.IsDelete():
			action = fabric.ActionDelete
		case !h.IsGet() && !h.IsHead():
		case r.key == "":
			action = fabric.ActionList
		default:
			action = fabric.ActionRead
		}
		if p, missing := portals.Portal(r.bucket); missing == nil {
			fabric.RecordAccess(p, originOf(c.RequestCtx()), action, r.key[:min(len(r.key), maxKey)], fabric.Denied.String())
		}
		return err
	}
}
