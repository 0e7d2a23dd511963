package content

import "github.com/spokefs/spokefs/storage"

// Sink takes the blobs of one file in their order, and stores them at the hub. Its methods are called by one goroutine.
type Sink interface {
	// Reserve waits until the caller may hold another block. If it needs the memory of the blocks that the caller holds, it calls
	// drain, which must add them all.
	Reserve(need Need, drain func() error) error
	// Add takes chunks, whose data must stay unchanged. It waits while too much is in flight.
	Add(Sealed) error
	// Finish takes the manifest nodes, children first, and returns once everything is stored.
	Finish(nodes []storage.Blob) error

	// Window returns how many bytes keep the link busy.
	Window() int64
	// IsBusy reports whether full batches, of this file or others, are in flight.
	IsBusy() bool
}

// Need describes the memory that a file needs, in bytes.
type Need struct {
	Held  int64 // by blocks that have not been added yet
	Next  int64 // by the next block
	Left  int64 // of the file, including the next block
	Block int64 // by the largest block
}

// Sealed is consecutive chunks of a file.
type Sealed struct {
	Blobs []storage.Blob
	// Uncached is how many of them this node did not have before, so that the hub probably lacks them.
	Uncached int
	// Buffer, if not nil, holds their data. The Sink returns it to bufpool.
	Buffer *[]byte
}
