package admin

import "time"

// BackgroundJob is work that a hub node does by itself, such as a backup or a garbage collection.
type BackgroundJob struct {
	Name      string `json:"name"`
	Namespace string `json:"namespace,omitempty"`
	// Error says why the last attempt failed, and Failing for how long all attempts have.
	Error   string        `json:"error,omitempty"`
	Failing time.Duration `json:"failing_ns,omitempty"`
	// Stalled is how long the job has worked without making progress. Up to Patience, that is normal.
	Stalled  time.Duration `json:"stalled_ns,omitempty"`
	Patience time.Duration `json:"patience_ns"`
	// Refused means that a store has denied the last attempt, which a retry is unlikely to change.
	Refused bool `json:"refused,omitempty"`
}
