// Package budget divides the memory of a process among its kinds of work. All namespaces use each share together.
// See "Shares of memory" in docs/internals/hub.md and spoke.md.
package budget

import "cmp"

// Shares are limits in bytes. The buffers of one role add up to a little over half of the memory. The rest is for metadata,
// connections and garbage.
type Shares struct {
	Idle int64 // buffers that wait for their next use
	NFS  int64 // calls and replies

	// Of a hub:
	Uploads  int64 // batches that arrive from spokes
	Packs    int64 // packs that are being filled or written
	Reads    int64 // GETs whose bytes have not been passed on, and preloads
	Ahead    int64 // packs that were read ahead
	Recent   int64 // packs that were recently read or written
	Copies   int64 // packs on their way to a standby, before the copy widens
	State    int64 // Pebble's blocks and memtables
	MemTable int64 // one memtable, of which each namespace has up to two

	// Of a spoke:
	Sending  int64 // content that is cut and not yet stored at the hub
	Fetching int64 // content that is being fetched ahead
	Chunks   int64 // fetched chunks that are not on a disk
}

const (
	assumed = 8 << 30   // if the memory is unknown
	least   = 256 << 20 // with less, a share would not hold one pack
)

// Divide returns the shares of so many bytes of memory, which is 0 if unknown.
func Divide(memory int64) Shares {
	m := max(cmp.Or(memory, assumed), least)
	return Shares{
		Idle: min(m/16, 256<<20),
		NFS:  min(m/8, 256<<20),

		Uploads:  min(m/8, 2<<30),
		Packs:    m / 8,
		Reads:    m / 16,
		Ahead:    min(max(m/16, m/8-256<<20), 4<<30), // it grows faster once Idle and Copies have reached their limits
		Recent:   min(m/32, max(m/512, 64<<20)),
		Copies:   min(m/16, 256<<20),
		State:    min(m/8, 16<<30),
		MemTable: min(m/256, 32<<20),

		Sending:  m / 4,
		Fetching: m / 4,
		Chunks:   min(m/64, 4<<30),
	}
}

// Heap returns Go's memory limit for a process that aims at so much memory, can get limit, and has live bytes in use. What no
// share counts, such as the cache's index, can fill the memory. The collector would then run nonstop, so the limit leaves it room.
// That room is small enough that buffers alone never raise the limit.
func Heap(memory, limit, live int64) int64 {
	m := max(memory, least)
	aim, roomy, most := m-m/8, live+live/8+m/16, limit-limit/8
	return max(aim, min(roomy, most))
}

// Index returns the most that a cache's index may take in a process that can get limit bytes, or 0 if that is not known.
func Index(limit int64) int64 { return limit / 3 }

// PackWriters returns how many packs of 16 MiB one namespace writes at once by default. It leaves a quarter of the share to the
// others. More than 256 would outrun a link of 100 Gbit/s.
func (s Shares) PackWriters() int { return int(min(max(s.Packs*3/4>>24, 1), 256)) }
