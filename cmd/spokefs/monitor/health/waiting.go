package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
)

var requestsStalled = Kind{"SpokefsRequestsStalled", admin.Warning,
	"Check what they wait for. A spoke often waits because the hub waits for its bucket or for another site."}

const (
	// maxStall outlasts an election and a default lease. A request behind others that make progress may wait up to maxLag.
	maxStall = 30 * time.Second
	// maxHang is the longest that a client waits without a finding.
	maxHang = time.Minute
)

// StalledRequests returns what has been waited for too long. It leaves out namespaces without a lease, in which
// everything waits for a known reason.
//
// A front end does not know why its request waits. While the node waits for something that it can name, such as the upload
// behind an fsync, the request gets maxHang.
func StalledRequests(s *admin.Status) (stalled []admin.Waiting) {
	clientsPatience := maxStall
	if len(causesOfWaits(s)) > 0 {
		clientsPatience = maxHang
	}
	for _, w := range s.Waiting {
		ofClients := w.Protocol != ""
		cutOff := slices.ContainsFunc(s.Namespaces, func(n admin.Namespace) bool {
			return (ofClients || n.Name == w.Namespace) && lapsed(&n)
		})
		tooLong := w.Stalled > maxStall || w.Longest > maxLag
		if ofClients {
			tooLong = w.Longest > clientsPatience
		}
		if tooLong && !cutOff {
			stalled = append(stalled, w)
		}
	}
	return stalled
}

// causesOfWaits returns what the node itself waits for.
func causesOfWaits(s *admin.Status) (causes []string) {
	for _, w := range s.Waiting {
		if w.Protocol == "" && !slices.Contains(causes, w.For) {
			causes = append(causes, w.For)
		}
	}
	return causes
}

func (f *findings) checkWaiting(s *admin.Status) {
	causes := causesOfWaits(s)
	for _, w := range StalledRequests(s) {
		summary := fmt.Sprintf("requests have waited up to %v for %s (%d in all)", w.Longest.Round(time.Second), w.For, w.Count)
		if w.Protocol != "" && len(causes) > 0 {
			summary += "; the node waits for " + strings.Join(causes, ", and for ")
		}
		f.add(requestsStalled, w.Namespace, "%s", summary)
	}
}
