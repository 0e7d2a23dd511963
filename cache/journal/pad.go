package journal

// An fsync after an append has to store the file's size and blocks as well as the data. So while small records are synced
// one by one, zeros are written ahead of them. To a reader those are a torn tail, which only the last segment may have.
const (
	smallSync = 32 << 10 // the most bytes that a small fsync adds
	padAfter  = 16       // small fsyncs in a row
	padding   = 256 << 10
)

var zeros [16 << 10]byte // written in pieces, because the kernel may write a large folio whole when a part changes

// padLocked is called before an fsync of the last segment.
func (j *Journal) padLocked(s *segment) {
	if j.smallSyncs++; s.size-s.synced > smallSync {
		j.smallSyncs = 0
	}
	s.synced = s.size
	if j.smallSyncs < padAfter || s.padded > s.size || !s.canOverwrite() {
		return
	}
	if j.end().await(func() error { return s.pad(j.cfg.Segment) }) != nil {
		j.smallSyncs = 0 // records do not need it, and report their own errors
	}
}

// pad writes zeros after the last record, up to about a limit on the file's size.
func (s *segment) pad(limit int64) error {
	s.changes++
	const piece = int64(len(zeros))
	for s.padded = s.size; s.padded < min(s.size+padding, limit); {
		at := s.padded
		s.padded += piece - at%piece
		if _, err := s.file.WriteAt(zeros[:s.padded-at], at); err != nil {
			return err
		}
	}
	return nil
}

// canOverwrite reports whether the segment has records and could be overwritten in place, unlike an encrypted one.
func (s *segment) canOverwrite() bool { return s.size > 0 && !s.file.wouldRewrite(1) }

// unpad removes the zeros after the last record.
func (s *segment) unpad() error {
	if s.padded <= s.size {
		return nil
	}
	s.padded, s.changes = 0, s.changes+1
	return s.file.Truncate(s.size)
}
