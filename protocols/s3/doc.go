// Package s3 serves portals as S3 buckets. The protocol (SigV4 in all its modes, chunked bodies,
// trailers, checksums, XML) is versitygw's; this package is its backend over fabric.Portals: keys
// are paths, objects are files. What the gateway lacks is served before its routes (front.go), and
// access is decided here (authorize.go).
//
// # Keys
//
// A key is split on '/' and nothing else; a segment that is empty, ".", ".." or longer than
// fabric.MaxName, or has a NUL, is refused before anything is looked at. What is under
// ".spokefs/" is hidden: open multipart uploads are there, parts as files, so that they outlive
// every process.
//
//   - "d/" with no body makes the directory d; with a body it is refused.
//   - A directory is listed as "d/" if it was put as that key, or is empty.
//   - Key "a" and key "a/b" exclude each other, with 409.
//   - Directories that a PUT made go again with the last object below them; those made by mkdir stay,
//     but are left out of listings until they have a key again.
//
// # Content
//
// Content is built in a file without a name, synced, and bound to its name in one step with the
// precondition evaluated there: readers see old or new. ETags and checksums are in an extended
// attribute that a change by any protocol drops (fabric.ContentXattr); a file without it has an ETag
// made from its fabric.ContentID.
package s3
