package admin

import (
	"context"
)

// Collector has a hub's operations for garbage collection.
type Collector interface {
	// Garbage accounts for every byte of a namespace in the bucket. It changes nothing.
	Garbage(ctx context.Context, namespace string) (Garbage, error)
	// Collect finds garbage now, and deletes the garbage whose grace period is over.
	Collect(ctx context.Context, namespace string) error
	// Undelete recovers the named condemned packs, or all if none is named, and returns their number.
	Undelete(ctx context.Context, u Undelete) (int, error)
}

// Garbage describes a namespace's objects in the bucket.
type Garbage struct {
	Kinds []GarbageKind `json:"kinds"`
	// Unknown has samples of unregistered objects, and Missing of registered packs that do not exist.
	Unknown      []string `json:"unknown,omitempty"`
	Missing      []string `json:"missing,omitempty"`
	MissingPacks int      `json:"missing_packs"`
}

// GarbageKind totals one kind of object: live, young, uploading, dead, thin, waiting, due, deleting or unknown.
type GarbageKind struct {
	Kind    string `json:"kind"`
	Objects int    `json:"objects"`
	Bytes   int64  `json:"bytes"`
	Live    int64  `json:"live"` // bytes of blobs in use
}

// Undelete names packs of a namespace by their keys in the bucket.
type Undelete struct {
	Namespace string   `json:"namespace"`
	Packs     []string `json:"packs"`
}

// Requests counts the requests that a hub has made to its bucket since it started.
type Requests struct {
	Puts    int64 `json:"puts"`
	Gets    int64 `json:"gets"`
	Heads   int64 `json:"heads"`
	Deletes int64 `json:"deletes"`
	Lists   int64 `json:"lists"`
	// Fault says why the last PUT or GET failed and what to do. It is empty after a success.
	Fault string `json:"fault,omitempty"`
}

// All returns the total.
func (r Requests) All() int64 { return r.Puts + r.Gets + r.Heads + r.Deletes + r.Lists }
