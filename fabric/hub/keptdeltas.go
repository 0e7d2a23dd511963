package hub

import (
	"bytes"
	"encoding/binary"
	"sync"

	"github.com/spokefs/spokefs/internal/recent"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/pack"
	"github.com/spokefs/spokefs/storage/transfer/delta"
)

// keptDeltas has the short deltas that this node has lately received or made. The sites that load a model usually have the version
// that its writer had, so they want the same deltas, and the hub then reads neither version.
//
// The deltas lie in the node's cache of the bucket, whose keys include a length. The zero value is ready for use.
type keptDeltas struct {
	mu      sync.Mutex                 // guards lengths
	lengths recent.Map[uint64, uint32] // the length of each chunk's delta, by the start of its digest
}

// maxKeptDeltas is the size of each generation. It covers 35 GB of default chunks, and takes about 20 MB.
const maxKeptDeltas = 1 << 19

// keep remembers a delta if it is short. cache may be nil.
func (k *keptDeltas) keep(cache pack.BlobCache, b storage.Blob) {
	if cache == nil || len(b.Data) > int(b.Ref.Len)/4 {
		return
	}
	length := uint32(len(b.Data))
	cache.Add(keptRef(b.Ref, length), storage.Chunk, b.Data)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.lengths.Limit = maxKeptDeltas
	k.lengths.Put(binary.LittleEndian.Uint64(b.Ref.Sum[:]), length)
}

// find returns a chunk as a delta against exactly that base.
func (k *keptDeltas) find(cache pack.BlobCache, ref storage.Ref, base delta.Base) (_ storage.Blob, found bool) {
	length := k.lengthOf(ref)
	if length == 0 || base == nil {
		return storage.Blob{}, false
	}
	data := make([]byte, length)
	filled := cache.ReadCached(keptRef(ref, length), data)
	found = filled && bytes.HasPrefix(data, base.Append(nil))
	return storage.Blob{Ref: ref, Kind: storage.Chunk, Form: delta.Form, Data: data}, found
}

func (k *keptDeltas) lengthOf(ref storage.Ref) uint32 {
	key := binary.LittleEndian.Uint64(ref.Sum[:])
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.lengths.Get(key)
}

// keptRef names a chunk's delta in the cache, as package pack names its stored forms.
func keptRef(chunk storage.Ref, length uint32) storage.Ref {
	ref := storage.Ref{Sum: chunk.Sum, Len: length}
	ref.Sum[0] ^= byte(delta.Form)
	return ref
}
