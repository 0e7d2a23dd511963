package rpc

import (
	"github.com/spokefs/spokefs/protocols/nfs/internal/xdr"
)

// The states of an accepted call (RFC 5531, section 9).
const (
	AcceptSuccess      = 0
	AcceptProgUnavail  = 1
	acceptProgMismatch = 2
	AcceptProcUnavail  = 3
	AcceptGarbageArgs  = 4
)

// AppendAccepted appends the header of a reply to an accepted call, up to its state.
func AppendAccepted(b []byte, xid, state uint32) []byte {
	return xdr.AppendWords(b, xid, 1, 0, AuthNone, 0, state)
}

// AppendMismatch appends the reply that only versions low to high of a program are served.
func AppendMismatch(b []byte, xid, low, high uint32) []byte {
	return xdr.AppendWords(AppendAccepted(b, xid, acceptProgMismatch), low, high)
}

// AppendRefused appends the reply to a call that ParseCall could not read; ok is false if
// it gets none.
func AppendRefused(b []byte, xid uint32, err error) (reply []byte, ok bool) {
	switch err {
	case errRPCVersion:
		return xdr.AppendWords(b, xid, 1, 1, 0, 2, 2), true // RPC_MISMATCH, versions 2 to 2
	case errBadCred:
		return xdr.AppendWords(b, xid, 1, 1, 1, 1), true // AUTH_ERROR, AUTH_BADCRED
	case errTooWeak:
		return xdr.AppendWords(b, xid, 1, 1, 1, 5), true // AUTH_ERROR, AUTH_TOOWEAK
	}
	return b, false
}
