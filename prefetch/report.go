package prefetch

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// Report is what the prefetch cache of one namespace has seen and done since the node started.
type Report struct {
	// RTT and Bandwidth (bytes per second on the link) are as measured by fetches; zero before the first.
	RTT       time.Duration `json:"rtt_ns"`
	Bandwidth int64         `json:"bandwidth"`
	// Lost counts accesses that the models did not see because they had fallen behind.
	Lost int64 `json:"lost_accesses"`
	Jobs []Job `json:"jobs"`
	// Pending counts the fetches, the listings of data sets and the searches for orders that are in progress.
	Pending int `json:"pending,omitempty"`
	// Total adds up all models of all jobs, also of those that are no longer listed.
	Total ModelReport `json:"total,omitzero"`
	// Spent is where the time of all fetches and cache reads went: "link", "distance", "bucket", "hub", "peers", "cpu" or
	// "disk". SpentLately covers up to half a minute before the last read, and Limit is the part that was slowest then.
	Spent       map[string]time.Duration `json:"spent_ns,omitempty"`
	SpentLately map[string]time.Duration `json:"spent_lately_ns,omitempty"`
	Limit       string                   `json:"limit,omitempty"`
}

// Job is the reading of one data set. The job with ID 0 stands for all reads outside data sets.
type Job struct {
	ID   int        `json:"id"`
	Root fabric.Ino `json:"root,omitempty"` // the data set's directory
	// Path is the path of Root in its namespace, if the node knows it.
	Path string `json:"path,omitempty"`
	// Plans names the jobs that have submitted a plan for the data set.
	Plans []string `json:"plans,omitempty"`
	// Clients has the addresses of the first 16 NFS clients that read the data set, and "local" for this node's mounts.
	Clients []string `json:"clients,omitempty"`
	// Pattern describes how the data set is being read.
	Pattern string `json:"pattern"`
	Epoch   int    `json:"epoch,omitempty"` // 0 if the reads are not epochs
	Files   int    `json:"files"`
	Bytes   int64  `json:"bytes"`
	// Records is the number of samples if they are ranges of the files. Bytes then includes the chunks around each, and
	// each read of a sample counts as an open.
	Records int `json:"records,omitempty"`
	// Advice says in sentences what would make the job faster.
	Advice []string `json:"advice,omitempty"`

	// Opens counts the times that a file was read, and Hits those in which no read waited for the hub.
	Opens int64 `json:"opens"`
	Hits  int64 `json:"hits"`
	// Read is the bytes that clients read, and Waited the time that their reads waited, added up.
	Read   int64         `json:"read_bytes"`
	Waited time.Duration `json:"waited_ns"`
	// Waiting is the share of about the last minute in which some read of the job waited, from 0 to 1.
	Waiting float64 `json:"waiting,omitempty"`
	// WaitedBytes is the part of Read whose reads waited.
	WaitedBytes int64 `json:"waited_bytes,omitempty"`
	// Fetched is about the bytes that were brought for the job, ahead or on demand. Read counts what the kernel read
	// around a page fault too, so a job that maps its files may have used less than either.
	Fetched int64 `json:"fetched_bytes,omitempty"`
	// Held is the bytes that are protected from eviction for this job.
	Held int64 `json:"held_bytes"`
	// CacheNeeded is the cache size with which the link would keep up with the job, at its fastest pace so far.
	CacheNeeded int64         `json:"cache_needed_bytes"`
	Idle        time.Duration `json:"idle_ns"`
	Models      []ModelReport `json:"models,omitempty"`
	// Epochs has the latest epochs, oldest first. The last one is still running.
	Epochs []EpochReport `json:"epochs,omitempty"`
}

// MostlyWaits reports whether the job has waited for data for most of the last minute.
func (j Job) MostlyWaits() bool { return j.Waiting >= 0.5 }

// MaxEpochReports bounds Job.Epochs.
const MaxEpochReports = 100

// EpochReport is the part of a Job's counters that belongs to one epoch.
type EpochReport struct {
	Number int           `json:"number"`
	Opens  int64         `json:"opens"`
	Hits   int64         `json:"hits"`
	Read   int64         `json:"read_bytes"`
	Waited time.Duration `json:"waited_ns"`
}

// ModelReport says what became of the bytes that one model fetched. What is neither used, late nor wasted is
// waiting to be read.
type ModelReport struct {
	Name    string `json:"name"`
	Fetched int64  `json:"fetched_bytes"`
	Used    int64  `json:"used_bytes"`
	Late    int64  `json:"late_bytes"` // asked for while they were still on their way
	Wasted  int64  `json:"wasted_bytes"`
}

// StartModel is the Name of the ModelReport for what was fetched from start lists.
const StartModel = "start"

// Add adds the bytes of another report.
func (m *ModelReport) Add(other ModelReport) {
	m.Fetched += other.Fetched
	m.Used += other.Used
	m.Late += other.Late
	m.Wasted += other.Wasted
}

// Explanation says why a file is, or is not, in the cache.
type Explanation struct {
	Size   int64 `json:"size"`
	Cached int64 `json:"cached_bytes"`
	Pinned int64 `json:"pinned_bytes"`
	// Job is the job whose data set has the file, or 0.
	Job     int      `json:"job,omitempty"`
	Reasons []string `json:"reasons"`
}
