package rpc

import (
	"encoding/binary"
	"errors"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/squash"
)

// The limits of RFC 5531 on credentials.
const (
	maxAuthBody    = 400
	MaxMachineName = 255
	MaxSysGroups   = 16
)

// The flavours of credentials that are understood.
const (
	AuthNone = 0
	AuthSys  = 1
)

// errTooWeak refuses a call whose IDs are not believed.
var errTooWeak = errors.New("nfs: credentials are not believed")

// The errors of a malformed call. errRPCVersion is answered with RPC_MISMATCH and errBadCred with AUTH_BADCRED.
// The others get no reply.
var (
	errShort      = errors.New("nfs: truncated call")
	errNotCall    = errors.New("nfs: record is not an RPC call")
	errAuthBody   = errors.New("nfs: auth body over 400 bytes")
	errRPCVersion = errors.New("nfs: RPC version is not 2")
	errBadCred    = errors.New("nfs: malformed credentials")
)

// Call is the header of one RPC call; args is what follows, in the record's memory.
type Call struct {
	XID, Program, Version, Procedure uint32
	cred                             fabric.Cred
	Args                             []byte
}

// words reads XDR from a record. After the first failure it yields zeros and short is set.
type words struct {
	b     []byte
	short bool
}

func (w *words) uint32() uint32 {
	if len(w.b) < 4 {
		w.b, w.short = nil, true
		return 0
	}
	v := binary.BigEndian.Uint32(w.b)
	w.b = w.b[4:]
	return v
}

// opaque reads n bytes and their padding.
func (w *words) opaque(n uint32) []byte {
	padded := (uint64(n) + 3) &^ 3
	if padded > uint64(len(w.b)) {
		w.b, w.short = nil, true
		return nil
	}
	v := w.b[:n:n]
	w.b = w.b[padded:]
	return v
}

// ParseCall reads the header of a call. On errRPCVersion and errBadCred the xid is set. The cred
// is what the client claims: squashing is the caller's work.
func ParseCall(record []byte) (Call, error) {
	w := words{b: record}
	c := Call{XID: w.uint32()}
	kind, rpc := w.uint32(), w.uint32()
	c.Program, c.Version, c.Procedure = w.uint32(), w.uint32(), w.uint32()
	switch {
	case w.short:
		return c, errShort
	case kind != 0:
		return c, errNotCall
	case rpc != 2:
		return c, errRPCVersion
	}
	flavour, body, err := authBody(&w)
	if err != nil {
		return c, err
	}
	if _, _, err := authBody(&w); err != nil { // these flavours do not use the verifier
		return c, err
	}
	c.Args = w.b
	c.cred, err = parseCred(flavour, body)
	return c, err
}

func authBody(w *words) (flavour uint32, body []byte, err error) {
	flavour = w.uint32()
	n := w.uint32()
	if n > maxAuthBody {
		return 0, nil, errAuthBody
	}
	body = w.opaque(n)
	if w.short {
		return 0, nil, errShort
	}
	return flavour, body, nil
}

// parseCred reads AUTH_NONE or AUTH_SYS. A body must be read to its end.
func parseCred(flavour uint32, body []byte) (fabric.Cred, error) {
	anonymous := fabric.Cred{UID: squash.Anonymous, GID: squash.Anonymous}
	switch flavour {
	case AuthNone:
		return anonymous, nil
	case AuthSys:
	default:
		return anonymous, errBadCred
	}
	w := words{b: body}
	w.uint32() // a stamp
	name := w.uint32()
	if name > MaxMachineName {
		return anonymous, errBadCred
	}
	w.opaque(name)
	c := fabric.Cred{UID: w.uint32(), GID: w.uint32()}
	n := w.uint32()
	if w.short || n > MaxSysGroups || int(n)*4 != len(w.b) {
		return anonymous, errBadCred
	}
	if n > 0 {
		c.Groups = make([]uint32, n)
		for i := range c.Groups {
			c.Groups[i] = w.uint32()
		}
	}
	return c, nil
}
