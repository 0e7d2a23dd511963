package admin

// UsageHistory is the capacity and the traffic of the last 30 days, as one hub node has recorded them.
type UsageHistory struct {
	Node       string             `json:"node"`
	Today      string             `json:"today"` // the last of the days, as 2026-03-01. Days are in UTC.
	Namespaces []NamespaceHistory `json:"namespaces"`
	Spokes     []SpokeHistory     `json:"spokes"` // empty unless the caller has a role in the whole hub
}

// NamespaceHistory is the size of one namespace. A day without a sample is missing.
type NamespaceHistory struct {
	Name    string        `json:"name"`
	Removed bool          `json:"removed,omitempty"` // another namespace may have its name now
	Days    []CapacityDay `json:"days"`              // oldest first
	Before  int64         `json:"bytes_before"`      // its size before the first of the days, or when recording began
}

// CapacityDay is the last sample of a day.
type CapacityDay struct {
	Day   string `json:"day"`
	Bytes int64  `json:"bytes"`
	Files int64  `json:"files"` // including directories
}

// SpokeHistory is the traffic of all nodes of one spoke. A day without a sample is missing.
type SpokeHistory struct {
	Name string       `json:"name"`
	Days []TrafficDay `json:"days"` // oldest first
}

// TrafficDay is the bytes on the wire during one day.
type TrafficDay struct {
	Day  string `json:"day"`
	Down int64  `json:"down_bytes"` // from the hub to the spoke
	Up   int64  `json:"up_bytes"`
}
