// Package pack implements transfer.Blobs over a Bucket at the hub. It coalesces blobs into objects, registers each
// object in the log before writing it, indexes it afterwards, and finds blobs through the index. Pins and garbage
// collection are the log's business.
//
// # Storing
//
// A Put verifies its blobs, adds them to the open pack and waits until that is durable. A pack is closed when it is
// full, or after the linger time. One that is then less than a quarter full also waits until no other such pack is being
// written. So load makes packs larger instead of queues longer. A writer calls Index.Begin, PUTs the object (retrying an
// ambiguous reply with the same key and bytes), and calls Index.End. A manifest node goes into the same pack as its
// children, or waits until theirs is indexed.
//
// # Fetching
//
// Wanted blobs that lie close together in a pack are read with one ranged GET. The Store reads ahead for a reader that
// goes through a pack in order, and reads a manifest node together with the nodes after it. Bytes that nobody has asked
// for yet are paid from an allowance that grows with the bytes wanted, which bounds the waste for any order of reads.
//
// Every blob from the bucket is verified against its Ref, and read a second time if that fails. Verified blobs go to
// the optional BlobCache.
//
// Store.Run owns the writer goroutines, and each Fetch its readers. No mutex is held across I/O.
package pack
