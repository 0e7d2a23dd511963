package nfs

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv3"

	"github.com/spokefs/spokefs/fabric"
)

// The procedures from CREATE to LINK must not take effect twice. Nor must a SETATTR with a guard, because its own
// effect breaks the guard.
const (
	firstNonIdempotent = 8
	lastNonIdempotent  = 15
	procSetattr        = 2
)

// withoutDeadline returns the context for work that must not end in JUKEBOX. To a client that status
// means that nothing was done: it calls again with a new XID, and the change would happen twice.
func (r *request) withoutDeadline(ctx context.Context) context.Context {
	r.call.mayWait()
	switch {
	case r.conn == nil:
		return ctx
	case r.version == 4: // the reply waits in its slot for the client's next connection
		return r.conn.serving
	}
	return r.conn.ctx
}

// afterChange returns the error of a call of which a part has taken effect, which is never JUKEBOX.
func afterChange(err error) error {
	if statusFor(err) == nfsv3.NFS3ERR_JUKEBOX {
		return &fabric.Error{Op: "nfs", Code: fabric.Unknown, Err: err}
	}
	return err
}

// key identifies a request to the file system, so that a retransmission gets the first reply, from any node and after
// any restart. It leaves out the client's port, which may change when the client reconnects.
func (r *request) key(p fabric.Portal) [16]byte {
	from := r.from.As16()
	return requestKey(p, from[:], appendWords(nil, r.xid, r.proc, r.who.UID, r.who.GID), r.args)
}

// requestKey makes a fabric.Cred.Op of what identifies a request.
func requestKey(p fabric.Portal, parts ...[]byte) (key [16]byte) {
	secret := p.Handle(0) // equal on all nodes, and never shown to a client
	mac := hmac.New(sha256.New, secret[:])
	for _, part := range parts {
		mac.Write(part)
	}
	copy(key[:], mac.Sum(nil))
	return key
}
