package planner

import (
	"fmt"
	"math"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/gate"
	"github.com/spokefs/spokefs/prefetch/internal/model"
)

// Report returns the figures of each job.
func (p *Planner) Report(now fabric.Instant) prefetch.Report {
	r := prefetch.Report{Total: p.catalog.dropped, Pending: p.dispatcher.fetches + len(p.catalog.surveys)}
	delivered, rtt := p.dispatcher.link.Measured()
	r.Bandwidth, r.RTT = int64(p.dispatcher.link.WireRate()), rtt
	p.observer.gatherCounters()
	for _, s := range append(slices.Clone(p.catalog.sets), p.catalog.loose) {
		if s.orders.Searching() {
			r.Pending++
		}
		s.account.AddTo(&r.Total)
		gaveCountersAway := s.lastRead != 0 && s.opens == 0 && s.read == 0
		countedElsewhere := s.superseded() || gaveCountersAway && !s.orders.Planned()
		if countedElsewhere || s.isLoose() && s.opens == 0 {
			continue
		}
		job := prefetch.Job{
			ID: s.id, Root: s.Root, Pattern: s.pattern(), Files: len(s.files), Bytes: s.bytes,
			Opens: s.opens, Hits: max(0, s.hits), Read: s.read, Waited: s.waited, WaitedBytes: s.waitedBytes,
			Held: s.heldBytes, Fetched: s.account.Brought(), Waiting: math.Round(100*s.waiting.at(now)) / 100,
			Idle: s.idle(now), Models: s.account.Report(nameOf), Plans: s.orders.Jobs(), Clients: s.clientNames(),
		}
		if s.records != nil {
			job.Files, job.Records = len(s.records.inFile), len(s.files)
			job.Bytes = min(job.Bytes, s.records.extent()) // small records share the chunks that each is charged with
			job.Held = min(job.Held, job.Bytes)
		}
		if !s.isLoose() {
			drawsAgain := s.scatter != nil && s.scatter.DrawsAgain()
			hasEpochs := s.epochs.Regular() || s.keepsToOrder()
			if hasEpochs && !drawsAgain && !s.strided() {
				job.Epoch, job.Epochs = s.counters().Number, s.byEpoch.report(s.counters())
			}
			// Prefetch cannot make bandwidth: what the link does not carry in an epoch must come from the cache.
			if best := float64(max(delivered, s.bestLink)); s.pace.peak > best && best > 0 {
				job.CacheNeeded = int64(float64(job.Bytes) * (1 - best/s.pace.peak))
			}
		}
		job.Advice = p.advisor.advice(s, &job)
		r.Jobs = append(r.Jobs, job)
	}
	return r
}

func nameOf(m gate.Model) string { return model.SpecOf(m).Name }

// pattern names how a data set is being read.
func (s *dataSet) pattern() string {
	if s.isLoose() {
		return "other reads"
	}
	if s.scattered() {
		return "random reads inside large files"
	}
	if text := s.described(); text != "" && !s.forecast().Any() {
		return text
	}
	if s.strided() && !s.forecast().Any() {
		return "strided reads inside large files"
	}
	if text := s.orders.Describe(new(s.forOrders())); text != "" {
		return text
	}
	switch s.returns.habit {
	case inEpochs:
		return "epochs in unknown order"
	case returnsSoon:
		return "files are read again shortly"
	}
	return "no pattern"
}

// Explain returns the job that reads a file, and in sentences what the planner has decided about it.
func (p *Planner) Explain(ino fabric.Ino) (job int, reasons []string) {
	say := func(format string, args ...any) { reasons = append(reasons, fmt.Sprintf(format, args...)) }
	if s := p.catalog.recordsOf(ino); s != nil {
		say("It has %d records of job %d (%s), which are fetched and kept one by one.",
			len(s.records.inFile[ino].entries), s.id, s.pattern())
		return s.id, reasons
	}
	s, n := p.catalog.find(ino)
	if s == nil {
		say("It is in no data set that a job is reading.")
		s, n = p.catalog.loose, p.catalog.loose.find(ino)
		if n < 0 {
			say("No client has read it lately, and no model has predicted it.")
			return 0, reasons
		}
	} else {
		say("It is in the data set of job %d (%s), which is in epoch %d and has read %d of %d files.",
			s.id, s.pattern(), s.counters().Number, s.epochs.Visited, len(s.files))
	}
	f := &s.files[n]
	if f.visits != 0 {
		say("It was last read %v ago.", f.idle(p.now))
	}
	var held int64
	var unread [gate.Models]int64
	var example [gate.Models]int32
	for u := f.first; u < f.first+f.units(); u++ {
		if un := &s.units[u]; un.slot != 0 {
			held += s.rangeOf(u).Len
			unread[un.model], example[un.model] = unread[un.model]+int64(un.cost), u
		}
	}
	for m, bytes := range unread {
		if id, u := gate.Model(m), example[m]; bytes > 0 {
			say("The %v model fetched %d bytes of it that are not yet read; the gate gives that a probability of %.2f.",
				nameOf(id), bytes, p.dispatcher.gate.Probability(s.features(u, id, s.units[u].context)))
		}
	}
	if held > 0 {
		say("%d bytes of it are protected from eviction.", held)
	}
	if !s.isLoose() {
		say("%s", p.outlook(s, n, held > 0))
	}
	return s.id, reasons
}

// outlook says when a file of a data set is expected, and what keeps it from being fetched.
func (p *Planner) outlook(s *dataSet, n int32, held bool) string {
	var when string
	switch d := s.forecast().NextUse(n); {
	case s.fills():
		return "The job reads it at random and it fits into the cache, so it is fetched whole."
	case s.scattered():
		return "The job reads it at random, so the cache's own policy decides."
	case d != never:
		when = fmt.Sprintf("The job will read it after about %d other files", d)
	case s.forecast().Trusted():
		return "The job's known order does not read it again on this node."
	case s.returns.habit == returnsSoon:
		return "The job comes back to files shortly or not at all, so those that it read last are kept."
	case s.returns.habit == noPattern:
		return "The job has no pattern, so the files that it is likeliest to read again are kept."
	case s.epochs.Residual(n):
		when = "The job has yet to read it in this epoch"
	case held:
		return "The job will not read it again in this epoch."
	default:
		return "The job will not read it again in this epoch, so prefetch does not keep it in the cache."
	}
	switch size := min(s.files[n].size, 1<<wholeShift); {
	case held:
		return when + "."
	case !s.account.Allows(s.mode, size):
		return fmt.Sprintf("%s, but %v mode allows no more unread bytes now.", when, s.mode)
	case p.retainer.held+size > p.retainer.space:
		return when + ", but the cache is full of files that are needed as soon or sooner."
	}
	return when + ", and it is waiting for its turn on the link."
}
