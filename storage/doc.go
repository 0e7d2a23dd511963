// Package storage defines the types for content: the Ref that names a blob, the Blobs interface for fetching and
// storing chunks and manifest nodes, and the Bucket beneath it that stores whole objects.
//
// A blob is immutable and named by its content, so every copy is valid for ever. Each layer that hands one to a client
// has verified it against its Ref. One Blobs serves one namespace, which is the scope of deduplication. The package
// imports nothing from the project.
package storage
