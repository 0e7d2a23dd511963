package replica

import (
	"bytes"
	"context"
	"encoding/json"
	"strings"
	"time"
)

// maxOutcome bounds the object of Finished, in bytes.
const maxOutcome = 16 << 20

// Outcome tells a replaced hub how much of each stream its successor has. Unlike the streams, it is never deleted.
type Outcome struct {
	Streams map[string]Copied `json:"streams"`
}

// Copied is how far a standby had got in a stream when it was promoted.
type Copied struct {
	AsOf   time.Time `json:"as_of"`
	Sealed bool      `json:"sealed,omitempty"` // it has every change
}

// Finish records Finished. It can be repeated.
func (p Promotion) Finish(ctx context.Context, o Outcome) error {
	text, err := json.Marshal(o)
	if err != nil {
		return err
	}
	return p.record(ctx, Finished, text)
}

// ReadOutcome returns ErrNotExist until the promotion has finished. An object of only one line has no streams.
func (p Promotion) ReadOutcome(ctx context.Context) (o Outcome, _ error) {
	object, err := readObject(ctx, p.Bucket, p.key(Finished), maxOutcome)
	if _, text, _ := bytes.Cut(object, []byte("\n")); err == nil && len(text) > 0 {
		err = json.Unmarshal(text, &o)
	}
	return o, err
}

// RecordParked records Parked, with the namespaces that the successor does not have. It can be repeated.
func (p Promotion) RecordParked(ctx context.Context, absent []string) error {
	return p.record(ctx, Parked, []byte(strings.Join(absent, "\n")))
}

// ReadAbsent returns the namespaces of RecordParked.
func (p Promotion) ReadAbsent(ctx context.Context) ([]string, error) {
	object, err := readObject(ctx, p.Bucket, p.key(Parked), maxOutcome)
	_, names, _ := strings.Cut(string(object), "\n")
	return strings.Fields(names), err
}
