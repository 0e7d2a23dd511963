package admin

// PlanResult describes an accepted plan.
type PlanResult struct {
	Job      string   `json:"job"`
	Files    int      `json:"files"`
	Bytes    int64    `json:"bytes"`
	Skipped  int      `json:"skipped"`            // entries that are missing, unreadable or not regular files
	Examples []string `json:"examples,omitempty"` // the first of those, each with its reason
}
