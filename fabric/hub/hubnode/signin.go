package hubnode

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/login"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/system"
)

// CheckSignIn implements wire.SignInChecker.
func (g rpcHandler) CheckSignIn(ctx context.Context, p identity.Peer, request []byte) ([]byte, error) {
	var r login.Request
	if err := json.Unmarshal(request, &r); err != nil {
		return nil, &fabric.Error{Op: "sign in", Code: fabric.Invalid, Err: err}
	}
	v, done := g.h.system.State.View()
	s, ok := system.GetSpoke(v, p.Spoke)
	if done(); !ok || s.Revoked || !system.GrantsSignIn(s.Usable()) {
		return nil, &fabric.Error{Op: "spoke " + p.Spoke, Code: fabric.Denied,
			Err: errors.New("it has no grant for a protocol to which users sign in")}
	}
	answer, err := login.EncodeAnswer(g.h.CheckFileUser(ctx, p.Spoke, r))
	return answer, g.redirect(g.h.system.Group, err)
}

// UseLink removes the session that RecordLink has stored. It returns NotExist if that has ended.
func (h *Hub) UseLink(ctx context.Context, user, name string) error {
	return h.admin().RemoveAPIToken(ctx, admin.TokenName{User: user, Name: name})
}
