package admin

import (
	"context"
)

// NamespaceInfo describes a namespace of a hub.
type NamespaceInfo struct {
	Name   string `json:"name"`
	ID     string `json:"id"`     // 16 hexadecimal digits; a namespace that reuses a name has a new one
	Prefix string `json:"prefix"` // of its objects in the bucket, after the bucket's own prefix
	Leader string `json:"leader,omitempty"`
	Bytes  int64  `json:"bytes"`
	Files  int64  `json:"files"` // including directories
	// ChunkSize is the mean size of its chunks, in bytes.
	ChunkSize int64  `json:"chunk_size"`
	Tenant    string `json:"tenant,omitempty"`
}

// NewNamespace asks to create a namespace.
type NewNamespace struct {
	Name string `json:"name"`
	// ChunkSize is the mean size of its chunks: a power of two from 16 KiB to 1 MiB, or 0 for the default.
	ChunkSize int64 `json:"chunk_size,omitempty"`
	// Tenant owns it. The default is the caller's.
	Tenant string `json:"tenant,omitempty"`
	// Bytes is the quota of a tenant's namespace. If the tenant has a limit, the default is a part of that.
	Bytes int64 `json:"bytes,omitempty"`
}

// NamespaceRemoval asks to remove a namespace.
type NamespaceRemoval struct {
	Name  string `json:"name"`
	Force bool   `json:"force,omitempty"` // also remove its portals
	Purge bool   `json:"purge,omitempty"` // also delete its objects from the bucket
	// WithFiles allows the removal of a namespace that has files, now or in a snapshot. Purge implies it.
	WithFiles bool `json:"with_files,omitempty"`
}

// RemovedNamespace says what became of the objects of a removed namespace.
type RemovedNamespace struct {
	Prefix  string `json:"prefix"`
	Purged  bool   `json:"purged"` // false: the objects stay in the bucket
	Objects int    `json:"objects"`
	Bytes   int64  `json:"bytes"`
	// Purging is how many spokes are to confirm that they have deleted it too. Residency shows which have.
	Purging int `json:"purging,omitempty"`
}

type namespaceCreator interface {
	CreateNamespaceWith(ctx context.Context, n NewNamespace) error
}

// CreateNamespaceWith is CreateNamespace with options.
func (c *Client) CreateNamespaceWith(ctx context.Context, n NewNamespace) error {
	if n == (NewNamespace{Name: n.Name}) {
		return c.CreateNamespace(ctx, n.Name)
	}
	return c.do(ctx, "POST /v1/namespaces/create", nil, n, nil)
}
