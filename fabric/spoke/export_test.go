package spoke

// InlineBytes returns how much inline content the cached inodes keep in memory.
func (s *Spoke) InlineBytes() int { return s.parts.Meta.Payload() }
