// Package keyuse tells the hub when S3 keys were last used, without a call for each request.
package keyuse

import (
	"context"
	"sync"
	"time"
)

const (
	// Precision is the least time between two reports of one key by a node, and between two uses that the hub records.
	Precision = 10 * time.Minute
	// MaxReport is the most keys in one Report.
	MaxReport = 200
)

// Report says how long ago keys were used, by access key. Ages do not depend on the clocks of two nodes.
type Report map[string]time.Duration

// Recorder collects the uses at one node. It is safe for concurrent use.
type Recorder struct {
	now func() time.Time

	mu   sync.Mutex
	keys map[string]*use
}

// use is what the node knows of one key.
type use struct{ last, reported time.Time }

// NewRecorder returns a recorder that has seen no use.
func NewRecorder(now func() time.Time) *Recorder { return &Recorder{now: now, keys: map[string]*use{}} }

// Used notes that a request was signed with a key.
func (r *Recorder) Used(access string) {
	now := r.now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.keys[access] == nil {
		r.keys[access] = &use{}
	}
	r.keys[access].last = now
}

// Flush sends the uses that are due: a key's first at once, and later ones every Precision. After an error they stay due.
func (r *Recorder) Flush(ctx context.Context, send func(context.Context, Report) error) error {
	now := r.now()
	report := r.due(now)
	if len(report) == 0 {
		return nil
	}
	if err := send(ctx, report); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for access, age := range report {
		if u := r.keys[access]; u != nil {
			u.reported = now.Add(-age)
		}
	}
	return nil
}

// due returns the next report, and forgets the keys that are idle.
func (r *Recorder) due(now time.Time) Report {
	r.mu.Lock()
	defer r.mu.Unlock()
	report := Report{}
	for access, u := range r.keys {
		switch {
		case now.Sub(u.reported) < Precision:
		case !u.last.After(u.reported):
			delete(r.keys, access)
		case len(report) < MaxReport:
			report[access] = now.Sub(u.last)
		}
	}
	return report
}
