package admin

import (
	"context"
)

// Quota limits a directory tree.
type Quota struct {
	Namespace string `json:"namespace"`
	Path      string `json:"path"`
	Bytes     int64  `json:"bytes,omitempty"`  // 0: no limit
	Inodes    int64  `json:"inodes,omitempty"` // 0: no limit

	Used       int64 `json:"used,omitempty"`
	UsedInodes int64 `json:"used_inodes,omitempty"`
	Counting   bool  `json:"counting,omitempty"` // the existing files are still being counted
}

// Quotas has a hub's operations on quotas.
type Quotas interface {
	Quotas(ctx context.Context, ns string) ([]Quota, error)
	// SetQuota returns once the existing files have been counted.
	SetQuota(ctx context.Context, q Quota) error
	RemoveQuota(ctx context.Context, q Quota) error
}
