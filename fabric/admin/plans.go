package admin

import (
	"context"
	"io"
	"net/http"
)

// PlanResult describes an accepted plan.
type PlanResult struct {
	Job      string   `json:"job"`
	Files    int      `json:"files"`
	Bytes    int64    `json:"bytes"`
	Skipped  int      `json:"skipped"`            // entries that are missing, unreadable or not regular files
	Examples []string `json:"examples,omitempty"` // the first of those, each with its reason
}

// Planner is an optional interface of a Node that accepts plans.
type Planner interface {
	// SubmitPlan announces the order in which a job will read files. doc is the JSON document of
	// docs/formats/plan.md. A plan that is refused changes nothing.
	SubmitPlan(ctx context.Context, doc io.Reader) (PlanResult, error)
}

func planRoutes(mux *http.ServeMux, n Node) {
	p, ok := n.(Planner)
	if !ok {
		return
	}
	mux.HandleFunc("POST /v1/plans", func(w http.ResponseWriter, r *http.Request) {
		v, err := p.SubmitPlan(r.Context(), r.Body)
		send(w, v, err)
	})
}

// SubmitPlan implements Planner.
func (c *Client) SubmitPlan(ctx context.Context, doc io.Reader) (r PlanResult, err error) {
	err = c.call(ctx, http.MethodPost, "/v1/plans", doc, decodeInto(&r))
	return r, err
}
