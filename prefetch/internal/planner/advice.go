package planner

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
	"github.com/spokefs/spokefs/prefetch/internal/model"
	"github.com/spokefs/spokefs/prefetch/internal/recent"
	"github.com/spokefs/spokefs/prefetch/streaming"
)

// maxNotices is how many notices of missing plans are remembered.
const maxNotices = 64

// notice is a job's word that it reads in or below a directory without a plan.
type notice struct {
	job, reason string
	dir         fabric.Ino
	at          fabric.Instant
}

// latePlans is the one reason of a notice that leaves its job's plans in force.
const latePlans = "late"

const (
	locateSamples = "Give spokefs.PlannedSampler a function that locates each sample."
	seedDraws     = " If a sample chooses its files at random, seed that choice with the epoch and the index."
)

var tfRecord = prefetch.KindOf("shard.tfrecord")

// remedies has the advice for each reason of a notice.
var remedies = map[string]string{
	"iterable": "its data set is iterable, and has no sampler. Submit the order of its files with spokefs.submit.",
	"samples":  "its samples could not be located. " + locateSamples + seedDraws,
	"order":    "its sampler's order depends on what the job does meanwhile. Draw each epoch's order at its start.",
	"failed":   "its loader could not be run ahead; see its log. " + locateSamples,
	latePlans:  "its samples are located more slowly than they are read. " + locateSamples,
}

// advisor says what would make a job faster. It knows why jobs have no plans.
type advisor struct {
	catalog *catalog
	link    linkEstimates
	notices []notice // the oldest first
}

// takeNotice withdraws a job's plans, and remembers why it has none.
func (ad *advisor) takeNotice(n notice) error {
	if remedies[n.reason] == "" {
		return fmt.Errorf("unplanned must be one of %q, got %.40q", slices.Sorted(maps.Keys(remedies)), n.reason)
	}
	for _, s := range ad.catalog.sets {
		if n.reason != latePlans {
			s.orders.Withdraw(n.job)
		}
	}
	ad.notices = slices.DeleteFunc(ad.notices, func(old notice) bool { return old.job == n.job && old.dir == n.dir })
	ad.notices = recent.Append(ad.notices, n, maxNotices)
	return nil
}

// noticeFor returns the latest notice about a data set's directories, unless it is from long before the present job.
func (ad *advisor) noticeFor(s *dataSet) (notice, bool) {
	for _, n := range slices.Backward(ad.notices) {
		aboutSet := n.dir == s.Root || slices.Contains(s.above[:], n.dir)
		if n.reason != latePlans && aboutSet && s.activeSince.Sub(n.at) < setIdle {
			return n, true
		}
	}
	return notice{}, false
}

// samplesInsideFiles reports whether a job's samples are ranges of large files, whether or not those ranges are known.
func (s *dataSet) samplesInsideFiles() bool { return s.records != nil || s.scattered() }

// minStreamedForAdvice is how many bytes a job must have read before it gets the advice for streams.
const minStreamedForAdvice = 1 << 30

// waitsForManyBytes reports whether a job has waited for more than a tenth of the bytes that it has read.
func waitsForManyBytes(job *prefetch.Job) bool { return job.WaitedBytes*10 > job.Read }

// streamsCachedFiles reports whether a job has read much of large files in order from a mount, with few waits.
func (s *dataSet) streamsCachedFiles(job *prefetch.Job) bool {
	inOrder := !s.samplesInsideFiles() && !s.strided() && s.described() != model.Loading
	cached := job.Read >= minStreamedForAdvice && !waitsForManyBytes(job)
	optionApplies := !s.isLoose() && s.meanSize() >= streaming.MinSize && slices.Contains(s.clients, netip.Addr{})
	return inOrder && cached && optionApplies
}

// advice says what would help a job that streams cached files, or waits for more than a tenth of its bytes or samples. job
// is its report so far.
func (ad *advisor) advice(s *dataSet, job *prefetch.Job) (lines []string) {
	if s.streamsCachedFiles(job) {
		return []string{streaming.Advice}
	}
	inside := s.samplesInsideFiles() // of a mapped sample, only a page or two wait
	waitsForManySamples := inside && job.Hits*10 < job.Opens*9
	waits := waitsForManyBytes(job) || waitsForManySamples
	// Workers that stream shards have time to spare if they pause for longer than they wait: their queues hide the waits.
	keepsUp := !inside && s.largeFiles() && s.thinkTime.over(float64(job.Read)) > job.Waited
	heldUp := job.Waited >= time.Second && waits && !keepsUp
	if s.isLoose() || !heldUp || ad.besidePlan(s) {
		return nil
	}
	if line := ad.mainAdvice(s, job); line != "" {
		lines = append(lines, line)
	}
	if s.scattered() && !s.fills() && s.scatter.Bytes() > s.share {
		cache := s.scatter.Bytes() * 16 / 15 // the planner holds at most 15/16 of it
		lines = append(lines, fmt.Sprintf("A cache of %s would hold the files.", mebibytes(cache)))
	}
	bringsChunks := inside && !s.fills() && !s.sliced()
	if bringsChunks && job.Fetched > 3*job.Read {
		lines = append(lines, "Each sample brings the whole chunks that it lies in: read larger pieces, or shuffle blocks of samples.")
	}
	if job.CacheNeeded > s.share && ad.link.Settled() {
		lines = append(lines, fmt.Sprintf("The link is too slow for the job: it needs a cache of %s, or a link of %.0f Mbit/s.",
			mebibytes(job.CacheNeeded), s.pace.peak*(1-float64(s.share)/float64(job.Bytes))*8/1e6))
	}
	return lines
}

// mainAdvice says how the job's reads could be fetched sooner, or returns "" if their order is known.
func (ad *advisor) mainAdvice(s *dataSet, job *prefetch.Job) string {
	const warm = "'spokefs warm' fetches them before a job starts."
	// Reads of a file outside its planned ranges count as opens, but are no visits.
	readsPlan := int64(s.seq) >= (job.Opens-s.opensBeforePlan)/4
	cameLate := func(n notice) bool {
		return n.reason == latePlans && slices.Contains(job.Plans, n.job) && s.lastRead.Sub(n.at) < setIdle
	}
	streamable := s.meanSize() > extent.LargeFile || s.shards() || s.Kind == tfRecord
	streamed := streamable && !s.samplesInsideFiles()
	worthWarming := s.fits() && (streamed || s.scattered())
	switch n, noticed := ad.noticeFor(s); {
	case s.mode == prefetch.Frugal:
		return "Frugal mode limits what is fetched ahead: use balanced mode."
	case s.described() == model.Loading:
		return "The files of a model load no faster than the link carries them. " + warm
	case slices.ContainsFunc(ad.notices, cameLate):
		return "The job's plans come late, because " + remedies[latePlans]
	case len(job.Plans) > 0 && s.records == nil && s.orders.Unexplained():
		return "Many reads are of files that no plan names. Each loader needs a plan of its own." + seedDraws
	case s.strided() && !s.scattered() || s.orders.InUse(readsPlan):
		return ""
	case len(job.Plans) > 0:
		return "The reads do not follow the submitted plan, so it is not used. " +
			"If it is this job's, give spokefs.PlannedSampler a function that locates each sample."
	case noticed:
		line := fmt.Sprintf("The job %q has no plan, because %s", n.job, remedies[n.reason])
		if s.fills() || s.fits() {
			line += " The files also fit into the cache: " + warm
		}
		return line
	case s.fills() || worthWarming:
		return "The files fit into the cache. " + warm
	case streamed:
		return "The next files are not known: submit their order with spokefs.submit."
	}
	return "The order is not known, and no job has sent a plan. If the job has a PyTorch DataLoader and does not run under " +
		"'spokefs run' yet, start it that way. Otherwise submit its next reads with spokefs.submit."
}

// besidePlan reports whether a data set is only what a plan leaves out of its files, such as a table's small columns.
func (ad *advisor) besidePlan(s *dataSet) bool {
	planned := func(ino fabric.Ino) bool {
		return slices.ContainsFunc(ad.catalog.sets, func(other *dataSet) bool { return other.hasRecordsOf(ino) && !other.learned() })
	}
	if s.learned() && planned(s.records.where[0].Ino) {
		return true
	}
	return s.scatter != nil && slices.ContainsFunc(s.scatter.Files(), planned)
}

func mebibytes(n int64) string {
	if n >= 10<<30 {
		return fmt.Sprintf("%d GiB", (n-1)>>30+1)
	}
	return fmt.Sprintf("%d MiB", (n-1)>>20+1)
}
