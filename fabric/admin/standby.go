package admin

import (
	"errors"
	"net/http"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// StandbyStatus is what a hub node knows of the copy for its standby. A node copies the groups that it leads.
// At the standby itself it describes what is applied, and has no Address.
type StandbyStatus struct {
	Address string `json:"address"`
	// Lag is the span of changes that a promotion would lose now. While Incomplete, it is only the time spent trying.
	Lag time.Duration `json:"lag_ns"`
	// Incomplete means that some group is not known to have a whole copy. Copying names the namespaces in their first one.
	Incomplete bool     `json:"incomplete,omitempty"`
	Copying    []string `json:"copying,omitempty"`
	LeftOut    []string `json:"left_out,omitempty"` // namespaces whose residency rules bar the standby
	Copied     int64    `json:"copied_bytes"`       // of objects, since the node started
	Error      string   `json:"error,omitempty"`
	Paused     bool     `json:"paused,omitempty"` // by hub.standby.stop_after

	// Only the node that leads the system group has these. Silent is the age of the standby's last report, or how long
	// the node has waited for one.
	Silent      time.Duration `json:"silent_ns,omitempty"`
	LastReport  time.Time     `json:"last_report,omitzero"`
	ReportError string        `json:"report_error,omitempty"`
}

// StandbyHandler serves a standby's status, and refuses all other calls.
func StandbyHandler(status func() Status) http.Handler {
	mux := http.NewServeMux()
	answer(mux, "GET /v1/status", func(*http.Request) (any, error) { return status(), nil })
	answer(mux, "/", func(*http.Request) (any, error) {
		return nil, &fabric.Error{Op: "this node is a standby", Code: fabric.Unavailable, Err: errors.New("run the command at the hub")}
	})
	return mux
}
