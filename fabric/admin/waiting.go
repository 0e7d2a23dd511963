package admin

import "time"

// Waiting describes a node's requests that are waiting for one thing.
type Waiting struct {
	Namespace string        `json:"namespace,omitempty"` // empty for a hub's requests to its bucket or disk, and with Protocol
	For       string        `json:"for"`                 // such as "the hub to store an upload"
	Count     int           `json:"count"`
	Longest   time.Duration `json:"longest_ns"`
	// Stalled is how long none of these requests has ended.
	Stalled time.Duration `json:"stalled_ns"`
	// Protocol is set if these are clients' requests that a front end has not answered. Stalled is then 0.
	Protocol string `json:"protocol,omitempty"`
}
