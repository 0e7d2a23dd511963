// Package storage defines the types for content: the Ref that names a blob, and the Bucket that stores whole objects. Package
// transfer has the interface through which blobs are fetched and stored.
//
// A blob is immutable and named by its content, so every copy is valid for ever. Each layer that hands one to a client
// has verified it against its Ref. The package imports nothing from the project.
package storage
