// Package growth is a soak test. A hub and two spokes do mixed work on a constant amount of data, and the test fails if the
// heap, the goroutines, the descriptors or the disk space of a node, or the bucket, keep growing. It is tests only.
package growth
