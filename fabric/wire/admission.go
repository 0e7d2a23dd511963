package wire

import (
	"context"
	"strconv"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer/delta"
)

// This file admits a Put to the server's memory. A connection buffers a whole window of any stream that is not being read,
// so a Put that is already sending cannot be kept waiting. It is refused instead, and the node then asks before it sends. See
// "Memory for uploads" in docs/internals/protocols/wire.md.

// Keys of metadata.
const (
	putSizeKey     = "spokefs-put-size"     // of a Put: the bytes of its blobs
	putAsksKey     = "spokefs-put-asks"     // of a Put that sends nothing before the reply's headers
	putCrowdedKey  = "spokefs-put-crowded"  // of those headers, if the next Put should ask too
	uploadsWaitKey = "spokefs-uploads-wait" // of a Renew, if the node's uploads wait for a hub node
)

// uploadMemory is a server's memory for uploads, in three parts.
type uploadMemory struct {
	small *uploadBudget // for small Puts, because somebody usually waits for them
	large *uploadBudget
	bases *uploadBudget // for fetches of deltas while large has no room, so that no read waits for an upload
}

func newUploadMemory(bytes, perSession int64) uploadMemory {
	small, bases := bytes/8, bytes/16
	return uploadMemory{
		small: newUploadBudget(small, 0), large: newUploadBudget(bytes-small-bases, perSession), bases: newUploadBudget(bases, 0),
	}
}

func (m uploadMemory) budgetFor(size int64) *uploadBudget {
	if size <= smallPut {
		return m.small
	}
	return m.large
}

// putAdmission keeps the memory of one Put reserved.
type putAdmission struct {
	s        *Server
	who      caller
	memory   *reservation // nil until the size is known or guessed
	reserved int64
	received int64
}

// leastGuess is the least size that is assumed for each blob of a Put that does not state its size. Release 0.6.0 sends
// those until it has heard the cluster version.
const leastGuess = 16 << 10

// admitPut reserves the memory of a Put that states its size, and waits for it if the Put asks first.
func (s *Server) admitPut(stream grpc.ServerStream) (*putAdmission, error) {
	ctx := stream.Context()
	a := &putAdmission{s: s, who: callerOf(ctx)}
	stated := metadata.ValueFromIncomingContext(ctx, putSizeKey)
	if len(stated) == 0 {
		return a, nil
	}
	size, err := strconv.ParseInt(stated[0], 10, 64)
	if err != nil || size < 0 {
		return nil, storage.ErrInvalid
	}
	if !hasKey(ctx, putAsksKey) {
		return a, a.reserve(size)
	}
	var crowded bool
	a.reserved = a.mostHeld(size)
	if a.memory, crowded, err = s.uploads.budgetFor(size).await(ctx, a.site(), a.who.key, a.reserved); err != nil {
		return nil, err
	}
	headers := metadata.MD{}
	if crowded {
		headers.Set(putCrowdedKey, "1")
	}
	if err = s.guard(a.who); err == nil { // it may have waited for long
		err = stream.SendHeader(headers)
	}
	if err != nil {
		a.end()
	}
	return a, err
}

// admitBases reserves the memory in which the hub holds the bases of a fetch. It borrows what uploads leave free, and otherwise waits
// only for other fetches. A read that a client waits for does not wait at all. If it returns nil, the fetch gets whole chunks.
func (s *Server) admitBases(ctx context.Context, class storage.Class, bases delta.Bases) *reservation {
	var size int64
	for ref := range bases {
		size += int64(ref.Len)
	}
	if size == 0 {
		return nil
	}
	size = min(size, delta.MaxAssembly)
	who := callerOf(ctx)
	site := uploadSite{who.peer.Spoke, who.ns}
	memory, err := s.uploads.large.take(site, who.key, size)
	switch {
	case err == nil:
	case class == storage.Demand:
		memory, _ = s.uploads.bases.take(site, who.key, size)
	default:
		memory, _, _ = s.uploads.bases.await(ctx, site, who.key, size)
	}
	return memory
}

func hasKey(ctx context.Context, key string) bool {
	return len(metadata.ValueFromIncomingContext(ctx, key)) > 0
}

func (a *putAdmission) site() uploadSite { return uploadSite{a.who.peer.Spoke, a.who.ns} }

// mostHeld returns how much of a Put can be in memory at once: a batch that is being stored, and the stream's window.
func (a *putAdmission) mostHeld(size int64) int64 {
	return min(size, int64(a.s.cfg.MaxBatch)+int64(a.s.cfg.Window))
}

// reserve sets the Put's memory to what size bytes need, or returns errBusy.
func (a *putAdmission) reserve(size int64) (err error) {
	a.reserved = a.mostHeld(size)
	if a.memory != nil && (size <= smallPut || a.memory.budget == a.s.uploads.large) {
		err = a.memory.resize(a.reserved)
	} else {
		a.end() // it was taken for a small one
		a.memory, err = a.s.uploads.budgetFor(size).take(a.site(), a.who.key, a.reserved)
	}
	if err != nil {
		uploadsWait(a.who.session) // a node that states no size does not say so itself
	}
	return err
}

// receive accounts for a blob that has arrived, after which left more are to come.
func (a *putAdmission) receive(size, left int) error {
	a.received += int64(size)
	switch {
	case a.memory == nil:
		return a.reserve(a.received + int64(left)*int64(max(size, leastGuess)))
	case left == 0 || a.mostHeld(a.received) > a.reserved:
		return a.reserve(a.received)
	}
	return nil
}

func (a *putAdmission) end() {
	if a.memory != nil {
		a.memory.release()
	}
}

// uploadsWait tells a session that the hub keeps its uploads waiting, so that the time does not count against its
// recalls. At a node that does not lead, session is nil.
func uploadsWait(session Session) {
	if s, ok := session.(interface{ UploadsWait() }); ok {
		s.UploadsWait()
	}
}
