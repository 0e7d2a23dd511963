package state

// Blocks counts the blocks that reads have looked at, and those of them that were not in the cache.
func (m *Machine) Blocks() (touched, read int64) {
	c := m.store.db.Metrics().BlockCache
	return c.Hits + c.Misses, c.Misses
}

// Compacting reports whether the database reads blocks for itself.
func (m *Machine) Compacting() bool { return m.store.db.Metrics().Compact.NumInProgress > 0 }
