package wire

import (
	"fmt"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/spokefs/spokefs/storage/transfer/bottleneck"
)

// A fetch's trailer says how many microseconds its blobs have waited for the bucket and for the hub itself, and whether the
// hub's CPU is full.
const (
	spentKey    = "spokefs-spent"
	spentFormat = "%d %d %t"
)

func spentTrailer(t bottleneck.Times, cpuFull bool) metadata.MD {
	bucket, hub := t[bottleneck.Bucket].Microseconds(), t[bottleneck.Hub].Microseconds()
	return metadata.Pairs(spentKey, fmt.Sprintf(spentFormat, bucket, hub, cpuFull))
}

// noteSpent records what is known about the time of a fetch whose stream has ended.
func (c *Client) noteSpent(f *bottleneck.Fetch, trailer metadata.MD) {
	var bucket, hub uint32
	var cpuFull bool
	if v := trailer.Get(spentKey); len(v) == 1 {
		fmt.Sscanf(v[0], spentFormat, &bucket, &hub, &cpuFull) // what is malformed counts as the link's
	}
	rtt, _, _ := c.link()
	f.Add(bottleneck.Distance, rtt)
	f.Add(bottleneck.Bucket, time.Duration(bucket)*time.Microsecond)
	f.Add(bottleneck.Hub, time.Duration(hub)*time.Microsecond)
	if cpuFull {
		f.SetRest(bottleneck.Hub)
	}
}

// usualGet is how long S3 takes to send the largest range of a direct read.
const usualGet = 100 * time.Millisecond

// bucketTimeOf returns how much of the time of a direct read was a wait for the bucket. Read-ahead makes up for that wait with more
// requests. Those help neither if a distant link is the limit, nor if the CPU is.
func bucketTimeOf(took, rtt time.Duration, cpuFull bool) time.Duration {
	if rtt >= bottleneck.FarHub {
		return 0
	}
	if cpuFull {
		took = min(took, usualGet)
	}
	return max(took-rtt, 0) // one round trip has fetched the URLs
}
