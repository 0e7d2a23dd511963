package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
)

var jobStuck = Kind{"SpokefsBackgroundJobStuck", admin.Warning,
	"Fix the node's other problems first. Then check its log, its disks and its buckets. The hub retries by itself."}

// maxJobFailing lets a job fail during an election or a short outage. A job that runs every minute must fail twice.
const maxJobFailing = 50 * time.Second

// StuckJobs returns the background jobs that are refused, keep failing or make no progress.
func StuckJobs(s *admin.Status) (stuck []admin.BackgroundJob) {
	for _, j := range s.BackgroundJobs {
		if j.Refused || j.Failing > maxJobFailing || j.Stalled > j.Patience {
			stuck = append(stuck, j)
		}
	}
	return stuck
}

// checkJobs adds one finding for each namespace, because one cause often stops several jobs.
func (f *findings) checkJobs(s *admin.Status) {
	problems := map[string][]string{}
	for _, j := range StuckJobs(s) {
		problem := fmt.Sprintf("%q has made no progress for %v", j.Name, j.Stalled.Round(time.Second))
		if j.Failing > maxJobFailing {
			problem = fmt.Sprintf("%q has been failing for %v: %s", j.Name, j.Failing.Round(time.Second), j.Error)
		} else if j.Refused {
			problem = fmt.Sprintf("%q was refused: %s", j.Name, j.Error)
		}
		problems[j.Namespace] = append(problems[j.Namespace], problem)
	}
	for _, ns := range slices.Sorted(maps.Keys(problems)) {
		f.add(jobStuck, ns, "background jobs of %s are stuck: %s", cmp.Or(ns, "the hub"), strings.Join(problems[ns], "; "))
	}
}
