// Package plaincopy lets one plain file serve both a reader that needs a file's whole content and a cache of its parts.
package plaincopy

// Source is an optional interface of an open file whose content is cached.
type Source interface {
	// NewCopy returns an empty file for size bytes, or nil if the cache has no place for it.
	NewCopy(size int64) File
}

// File is a file that its user fills with the content of a Source.
type File interface {
	Path() string
	// Share says that the file is complete, so the cache need not keep that content a second time. It does not wait.
	Share(content Source)
	// Unshare must precede a change of a shared file. With keep, it waits until the cache has taken its content back.
	Unshare(keep bool)
	// Damaged reports whether the cache has met wrong bytes in the file while it was shared, or was told to drop some.
	Damaged() bool
	// Close gives up the file, which stays as it is for those who have it open. It may be repeated.
	Close()
}
