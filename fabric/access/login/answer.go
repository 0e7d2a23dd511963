package login

import (
	"encoding/json"
	"errors"
	"time"
)

// answer is the hub's reply to a Request on the wire (docs/internals/protocols/wire.md).
type answer struct {
	Approval   *Approval     `json:"approval,omitempty"`
	Reason     string        `json:"reason,omitempty"`
	RetryAfter time.Duration `json:"retry_after_ns,omitempty"`
}

// EncodeAnswer encodes the result of a check. An error other than a Refusal is returned as it is.
func EncodeAnswer(a Approval, err error) ([]byte, error) {
	if r, ok := errors.AsType[*Refusal](err); ok {
		return json.Marshal(answer{Reason: r.Reason, RetryAfter: r.RetryAfter})
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(answer{Approval: &a})
}

// DecodeAnswer is the inverse of EncodeAnswer.
func DecodeAnswer(p []byte) (Approval, error) {
	var a answer
	if err := json.Unmarshal(p, &a); err != nil {
		return Approval{}, err
	}
	if a.Approval == nil {
		return Approval{}, &Refusal{Reason: a.Reason, RetryAfter: a.RetryAfter}
	}
	return *a.Approval, nil
}
