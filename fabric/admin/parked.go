package admin

import "time"

// ParkedFile is a file or directory that was saved in the park directory, because it could not be published in its place.
type ParkedFile struct {
	// Path is where it is now, from the namespace's root.
	Path string `json:"path"`
	// OriginalPath is where it was written. It is empty if only its last name is known, with which Path then ends.
	OriginalPath string    `json:"original_path,omitempty"`
	Size         int64     `json:"size"`
	Parked       time.Time `json:"parked"`
	// Incomplete means that the version under the parked writes was lost. The file then has only the bytes that
	// ValidRanges lists, as in "0-99,4096-8191", and zeros elsewhere. A list of more than 32 ranges ends in "...".
	Incomplete  bool   `json:"incomplete,omitempty"`
	ValidRanges string `json:"valid_ranges,omitempty"`
	// Skipped names a change of OriginalPath that was not applied or was taken back: "removal", "link", or "rename to" or
	// "exchange with" and a name. The file is then only an empty note, and counts as incomplete.
	Skipped string `json:"skipped,omitempty"`
}

// ParkedTree selects the parked files whose original paths are at or below Path.
type ParkedTree struct {
	Namespace string `json:"namespace"`
	Path      string `json:"path"`
}
