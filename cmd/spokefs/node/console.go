package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/control/console"
	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
)

// CreateSignInLink implements ops.Node.
func (p *Process) CreateSignInLink(ctx context.Context, r admin.SignInLinkRequest) (admin.SignInLink, error) {
	const op = "create a sign-in link"
	endpoints := p.frontEnds.list()
	i := slices.IndexFunc(endpoints, func(e admin.Endpoint) bool { return e.Protocol == "api" })
	if i < 0 {
		return admin.SignInLink{}, &fabric.Error{Op: op, Code: fabric.Unsupported,
			Err: errors.New("only a hub node with hub.api.listen serves the console")}
	}
	if err := p.hub.Sync(ctx); err != nil {
		return admin.SignInLink{}, err
	}
	holder := console.Holder{User: r.User, Tenant: p.hub.UserTenant(r.User), Invited: gateway.Origin(ctx).User != r.User}
	if user := cmp.Or(r.User, admin.FirstAdmin); p.hub.HasUser(user) {
		var err error
		if holder.Token, err = p.hub.RecordLink(ctx, user, console.LinkLifetime); err != nil {
			return admin.SignInLink{}, err
		}
	} else if r.User != "" {
		return admin.SignInLink{}, &fabric.Error{Op: op, Code: fabric.NotExist, Err: fmt.Errorf("user %.80q does not exist", r.User)}
	}
	code, expires := p.signInLinks.Issue(holder, time.Now())
	return admin.SignInLink{URL: console.URL(endpoints[i].Address, code), Expires: expires.UTC()}, nil
}
