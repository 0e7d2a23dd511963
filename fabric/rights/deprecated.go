package rights

import "time"

// Deprecated: Use [Cache].
// Held is a former name.
//
// Deprecated: Use [Cache].
type Held = Cache

// Deprecated: Use [CacheConfig].
// HeldConfig is a former name.
//
// Deprecated: Use [CacheConfig].
type HeldConfig = CacheConfig

// Deprecated: Use [CacheEvent].
// HeldEvent is a former name.
//
// Deprecated: Use [CacheEvent].
type HeldEvent = CacheEvent

// Deprecated: Use [CacheEffect].
// HeldEffect is a former name.
//
// Deprecated: Use [CacheEffect].
type HeldEffect = CacheEffect

// Deprecated: Use [Intent].
// Mark is a former name.
//
// Deprecated: Use [Intent].
type Mark = Intent

// Deprecated: Use [BlobRequest].
// Plea is a former name.
//
// Deprecated: Use [BlobRequest].
type Plea = BlobRequest

// Deprecated: Use [LockAvailable].
// Turn is a former name.
//
// Deprecated: Use [LockAvailable].
type Turn = LockAvailable

// Deprecated: Use [NewCache].
// NewHeld is a former name.
//
// Deprecated: Use [NewCache].
func NewHeld(epoch uint64, cfg CacheConfig) *Cache { return NewCache(epoch, cfg) }

// Deprecated: Use [MinHold].
// Quantum is a former name.
//
// Deprecated: Use [MinHold].
func Quantum(waited, most time.Duration) (length, idle time.Duration) { return MinHold(waited, most) }
