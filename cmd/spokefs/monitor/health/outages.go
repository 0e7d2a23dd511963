package health

import (
	"slices"

	"github.com/spokefs/spokefs/fabric/admin"
)

// outages are the problems that bring others with them. A finding belongs to the first of these that explains it.
var outages = []struct {
	cause   Kind
	effects []Kind
}{
	{noLeader, []Kind{
		hubNodeDown, hubUnreachable, leaseLapsed, portalsStale, requestsStalled, jobStuck, backupOld, unsyncedData, journalFull,
	}},
	{bucketFailing, []Kind{requestsStalled, jobStuck, backupOld, unsyncedData, journalFull, directReadsPaused, directWritesPaused}},
}

// markEffects gives the findings that an outage explains their Cause. The first finding of the outage's own kind stands for it.
func markEffects(all []admin.Finding) {
	for _, o := range outages {
		first := slices.IndexFunc(all, func(f admin.Finding) bool { return f.Code == o.cause.Code })
		if first < 0 {
			continue
		}
		for i, f := range all {
			explained := f.Code == o.cause.Code || slices.ContainsFunc(o.effects, func(k Kind) bool { return k.Code == f.Code })
			if explained && i != first && f.Cause == "" {
				all[i].Cause = o.cause.Code
			}
		}
	}
}
