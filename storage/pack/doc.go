// Package pack is Blobs over a Bucket at the hub: it coalesces blobs into objects, registers each
// object in the log before it is written and indexes it after, and finds blobs again through the
// index. It does not collect, and it holds no pins: the log does both.
//
// # Putting
//
// A Put checks its blobs (A48) in the caller, adds them to the open pack and waits until that is
// durable. A pack is closed when it is full, or when the linger is over and no other that was not full
// is being written; until then it grows, so load makes packs larger, not queues longer. A writer does, in this
// order (A21, A40): Index.Begin, the object's PUT (an ambiguous answer is retried with the same key
// and bytes), Index.End. A node goes into a pack with its children or after the pack that has
// them is indexed.
//
// # Fetching
//
// Wanted blobs that lie near each other in a pack come with one ranged GET. A GET reads on for a reader
// that goes through a pack in order, and a manifest node comes with the nodes after it. All bytes that
// nobody has asked for yet are paid from an allowance that grows with the bytes wanted, which bounds
// the waste whatever the order of the reads. Every blob from the bucket is verified against its Ref,
// and read a second time if that fails. Verified blobs go to the optional BlobCache.
//
// Store.Run owns the writers; a Fetch has its readers, which end with it. No mutex is held across I/O.
package pack
