package fabric

// Buckets is the number of inode groups.
const Buckets = 4096

// Bucket returns the inode's group, for which the log records the sessions that may hold rights. It depends only on the
// number, because a handle reaches an inode without its directory. Inodes that were created together share a group.
func (i Ino) Bucket() uint16 {
	return uint16(uint64(i) >> 10 * 0x9e3779b97f4a7c15 >> 52)
}
