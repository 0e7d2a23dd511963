// Package chunk turns content into blobs and back: it finds chunk boundaries, computes digests, compresses and
// verifies. Everything but a Cutter is safe for concurrent use.
//
// # Chunking
//
// A [Cutter] places boundaries by content (FastCDC), so an insertion moves only the nearby ones. They depend only on
// the Params and the key, never on how the input was split into calls. Only writers need it.
//
// # Digests
//
// A [Hasher] names raw bytes by keyed BLAKE3-256. Chunks, manifest nodes and the cutter use three keys derived from the
// namespace's key, so a chunk never has a manifest node's name.
//
// # Compression
//
// A blob is stored as one zstd frame if that saves 3 % or more, and raw otherwise. [Hasher.SealDense] also entropy-codes
// chunks without repeats, and sets the bytes of numbers apart. [Hasher.Verify] accepts exactly what docs/internals/formats/chunk.md
// allows, and checks the length in the Ref before it decodes anything.
package chunk
