package storage

// Releaser is an optional interface of a Bucket whose Put does not use the body after it has returned, whatever the
// outcome. Callers may then reuse the body's memory.
type Releaser interface {
	// ReleasesBodies returns the receiver, or nil if it makes no such promise. So a type that embeds a Releaser and has
	// a Put of its own does not inherit the promise.
	ReleasesBodies() Bucket
}

// ReleasesBodies reports whether the memory of a body may be reused once b.Put has returned.
func ReleasesBodies(b Bucket) bool {
	r, ok := b.(Releaser)
	return ok && r.ReleasesBodies() == b
}
