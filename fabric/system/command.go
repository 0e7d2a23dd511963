package system

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"

	"github.com/spokefs/spokefs/fabric"
)

// Version is the version of commands, results and records.
const Version = 1

// MaxCommand bounds an encoded command, in bytes.
const MaxCommand = 64 << 10

// Command is one administrative change. Apart from Version, Wall, For and Was, exactly one field is set.
type Command struct {
	Version int
	Wall    fabric.Time // the proposer's time, which decides when tokens expire

	CreateNamespace *Namespace `json:",omitempty"`
	SetPortal       *Portal    `json:",omitempty"` // creates or replaces
	RemovePortal    string     `json:",omitempty"`
	SetSpoke        *Spoke     `json:",omitempty"` // creates or replaces
	CreateToken     *Token     `json:",omitempty"`
	RedeemToken     *Redeem    `json:",omitempty"`
	SetKey          *Key       `json:",omitempty"` // creates or replaces
	RemoveKey       string     `json:",omitempty"`
	SetMember       *Member    `json:",omitempty"` // creates or replaces
	RemoveMember    string     `json:",omitempty"` // its name
	Raise           uint32     `json:",omitempty"` // raises the cluster version to at least this
	// Reborn forgets the hub's nodes and which of them started which group, after the state was restored without them.
	Reborn  bool       `json:",omitempty"`
	Promote *Promotion `json:",omitempty"`

	RemoveNamespace *Removal  `json:",omitempty"`
	SetUser         *User     `json:",omitempty"` // creates or replaces
	RemoveUser      string    `json:",omitempty"`
	SetPassword     *Password `json:",omitempty"`
	SetGroup        *Group    `json:",omitempty"` // creates or replaces
	RemoveGroup     string    `json:",omitempty"`
	CreateAPIToken  *APIToken `json:",omitempty"`
	RemoveAPIToken  string    `json:",omitempty"` // its hash
	AddSSHKey       *UserKey  `json:",omitempty"`
	RemoveSSHKey    *UserKey  `json:",omitempty"`
	SetSMBPassword  *Password `json:",omitempty"` // with an NT hash

	UseKeys *KeyUses `json:",omitempty"`

	SetJournalCopy *JournalCopy `json:",omitempty"`

	SetEgressPrice *EgressPrice `json:",omitempty"`

	Residency *ResidencyChange `json:",omitempty"`

	SetTenant    *Tenant    `json:",omitempty"` // creates or replaces
	RemoveTenant string     `json:",omitempty"`
	SetAllotment *Allotment `json:",omitempty"`

	RemoveSpoke string `json:",omitempty"` // one that is revoked

	SealSecret *Sealing `json:",omitempty"`

	// For confines the command to what belongs to a tenant.
	For string `json:",omitempty"`
	// Was makes SetSpoke conditional. It fails with Stale unless the stored spoke equals Was.
	Was *Spoke `json:",omitempty"`
}

// Redeem uses a token once.
type Redeem struct {
	Hash  [32]byte
	Spoke string
}

// Result is the result of a Command.
type Result struct {
	Version int
	Code    fabric.Code
	Why     string `json:",omitempty"` // an explanation for the operator
	Spoke   *Spoke `json:",omitempty"` // of RedeemToken
}

// Err returns the result as an error, or nil if it succeeded.
func (r Result) Err(op string) error {
	if r.Code == fabric.OK {
		return nil
	}
	e := &fabric.Error{Op: op, Code: r.Code}
	if r.Why != "" {
		e.Err = fmt.Errorf("%s", r.Why)
	}
	return e
}

// Encode returns a command's bytes for the log.
func (c Command) Encode() []byte {
	c.Version = Version
	return encode(c)
}

// DecodeResult reads a result.
func DecodeResult(p []byte) (Result, error) {
	var r Result
	err := decode(p, &r)
	return r, err
}

// encode marshals one of our own types, which cannot fail.
func encode(v any) []byte {
	p, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("system: %v", err))
	}
	return p
}

// decode reads one JSON object and refuses unknown fields and anything after it.
func decode(p []byte, v any) error {
	if len(p) > MaxCommand {
		return &fabric.Error{Op: "decode", Code: fabric.TooBig}
	}
	d := json.NewDecoder(bytes.NewReader(p))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return &fabric.Error{Op: "decode", Code: fabric.Invalid, Err: err}
	}
	if _, err := d.Token(); err != io.EOF {
		return &fabric.Error{Op: "decode", Code: fabric.Invalid, Err: fmt.Errorf("trailing bytes after the JSON object")}
	}
	return nil
}
