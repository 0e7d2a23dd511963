package planner

import (
	"math"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/detect"
	"github.com/spokefs/spokefs/prefetch/internal/epoch"
	"github.com/spokefs/spokefs/prefetch/internal/gate"
	"github.com/spokefs/spokefs/prefetch/internal/model"
)

// catalog is the data sets and their files. A file is in at most one data set, and is otherwise one of the loose files.
// The catalog makes, merges and forgets data sets. It decides nothing about the cache or the link.
type catalog struct {
	*env
	holder    holder
	fetcher   fetcher
	fileLimit int // of all data sets together

	loose   *dataSet                  // files that are in no data set
	sets    []*dataSet                // the most recently used first
	lastID  int                       // that a data set was given
	dropped prefetch.ModelReport      // the total of the data sets that were forgotten
	surveys map[detect.Candidate]bool // in progress
}

// members is the catalog's state of one data set: what it is, and which files it has. The entries of the file table are shared:
// the observer counts visits in them, and the retainer and the dispatcher keep the state of each unit there.
type members struct {
	id  int // 0 for the loose files
	env *env
	detect.Candidate
	fileTable
	records  *records            // nil unless its entries are ranges of files
	coarser  uint8               // how often its smallest unit has been doubled, to keep within maxUnits
	planDirs map[fabric.Ino]bool // directories of the files in its plans
	dropped  bool                // the catalog has forgotten it, although fetches and searches may still refer to it

	view   model.View // how its models see it
	models []instance
	parts  model.Parts    // which parts of its files are read; the models fill it in
	epochs *epoch.Tracker // nil for the loose files
}

// holder moves and gives up the units that the catalog is about to forget.
type holder interface {
	takeOver(s *dataSet, unit int32, m gate.Model, cost uint32)
	letGo(s *dataSet, unit int32, how Retention)
	unholdAll(s *dataSet)
}

// fetcher takes the wants of each data set's models.
type fetcher interface {
	// viewOf is called once for each new data set.
	viewOf(s *dataSet) model.View
	// movePieces charges another data set with the pieces that have not been read.
	movePieces(from, to *dataSet)
}

// start makes the data set of the loose files.
func (ct *catalog) start(h holder, f fetcher) {
	ct.holder, ct.fetcher = h, f
	loose := &dataSet{env: ct.env, account: gate.Account{Credit: looseCredit}}
	loose.models = ct.newModels()
	loose.view = ct.fetcher.viewOf(loose)
	ct.loose = loose
}

// find returns the data set that has a file, and the file's number there; nil if no data set has it.
func (ct *catalog) find(ino fabric.Ino) (*dataSet, int32) {
	for _, s := range ct.sets {
		if n := s.find(ino); n >= 0 {
			return s, n
		}
	}
	return nil, -1
}

func (ct *catalog) inSet(ino fabric.Ino) bool {
	s, _ := ct.find(ino)
	return s != nil
}

// locate is find, but adds an unknown file to the loose ones.
func (ct *catalog) locate(ino fabric.Ino, size int64, kind prefetch.Kind) (*dataSet, int32) {
	if s, n := ct.find(ino); s != nil {
		return s, n
	}
	return ct.locateLoose(ino, size, kind)
}

func (ct *catalog) locateLoose(ino fabric.Ino, size int64, kind prefetch.Kind) (*dataSet, int32) {
	n := ct.loose.find(ino)
	if n < 0 {
		if len(ct.loose.files) >= maxLooseFiles || len(ct.loose.units) >= maxLooseUnits {
			ct.resetLoose()
		}
		n = ct.addFile(ct.loose, ino, size, kind)
	}
	return ct.loose, n
}

func (ct *catalog) resetLoose() {
	old := ct.loose
	ct.drop(old)
	ct.loose = &dataSet{env: ct.env, models: old.models, parts: old.parts, account: old.account, activity: old.carriedOver()}
	ct.loose.view = ct.fetcher.viewOf(ct.loose)
	ct.fetcher.movePieces(old, ct.loose)
}

func (ct *catalog) addFile(s *dataSet, ino fabric.Ino, size int64, kind prefetch.Kind) int32 {
	if s.epochs != nil {
		s.epochs.AddFile()
		s.holdings.addFile()
	} else {
		s.addLooseFile()
	}
	return s.add(ino, size, kind, minShift+s.coarser)
}

// expect prepares a data set for having so many files and bytes in all.
func (ct *catalog) expect(s *dataSet, files int, bytes int64) {
	for bytes>>(minShift+s.coarser) > maxUnits {
		s.coarser++
	}
	s.units = slices.Grow(s.units, max(0, files-len(s.files)))
}

func (ct *catalog) restoreParts(s *dataSet, saved model.Parts) { s.parts = saved }

// resizeFile follows a file that has been written. It waits for another access if a fetch is in the way.
func (ct *catalog) resizeFile(s *dataSet, n int32, size int64) {
	f := &s.files[n]
	units := s.units[f.first:][:f.units()]
	if len(s.units) > 2*maxUnits || slices.ContainsFunc(units, func(u unit) bool { return u.flags&inFlight != 0 }) {
		return
	}
	for i := range units {
		ct.holder.letGo(s, f.first+int32(i), Unhold)
	}
	s.resize(n, size, minShift+s.coarser)
}

// newSet makes room for a data set of the given number of files and returns it empty.
func (ct *catalog) newSet(c detect.Candidate, files int) *dataSet {
	for {
		total, oldest := files, (*dataSet)(nil)
		for _, s := range ct.sets {
			total += len(s.files)
			if oldest == nil || s.pace.weight < oldest.pace.weight {
				oldest = s
			}
		}
		if oldest == nil || len(ct.sets) < maxSets && total <= ct.fileLimit {
			break
		}
		ct.drop(oldest)
	}
	ct.lastID++
	s := &dataSet{id: ct.lastID, Candidate: c, mode: ct.loose.mode, last: ct.now, epochs: epoch.New(0), planDirs: map[fabric.Ino]bool{}}
	s.env = ct.env
	s.view = ct.fetcher.viewOf(s)
	s.models = ct.newModels()
	s.files = make([]file, 0, files)
	s.sweep.restartAt(ct.rand(math.MaxInt32))
	ct.sets = append(ct.sets, s)
	return s
}

// drop forgets a data set. Its fetches in flight are given back when they end.
func (ct *catalog) drop(s *dataSet) {
	ct.holder.unholdAll(s)
	s.dropped = true
	if s != ct.loose { // the next loose set takes the account over
		s.account.AddTo(&ct.dropped)
	}
	ct.sets = slices.DeleteFunc(ct.sets, func(other *dataSet) bool { return other == s })
}

// claim adds a file to a data set, with what was known of it as a loose file.
func (ct *catalog) claim(s *dataSet, ino fabric.Ino, size int64) int32 {
	n := ct.addFile(s, ino, size, s.Kind)
	loose := ct.loose.find(ino)
	if loose < 0 {
		return n
	}
	old, f := &ct.loose.files[loose], &s.files[n]
	f.visits, f.lastAt, f.lastSeq = old.visits, old.lastAt, s.seq
	f.shift |= old.shift & waitedBit
	for u := old.first; u < old.first+old.units(); u++ {
		was, r := &ct.loose.units[u], ct.loose.rangeOf(u)
		if was.visit != 0 {
			s.units[f.unitAt(r.Off)].visit = was.visit
			s.account.Read(r.Len)
			s.account.Missed(r.Len)
		}
		ct.moveUnit(u, s, f.unitAt(r.Off))
	}
	return n
}

// moveUnit lets go of a loose unit, whose reads now go to a unit of a data set. That takes over what a bet has fetched for it.
// The other models fetch only what is about to be read, so their bytes count as used.
func (ct *catalog) moveUnit(from int32, s *dataSet, to int32) {
	was, cost := &ct.loose.units[from], ct.loose.units[from].cost
	arrived := was.flags&inFlight == 0
	was.cost = 0
	if arrived {
		ct.holder.letGo(ct.loose, from, Unhold)
	}
	switch {
	case cost == 0:
	case was.model != model.Rest:
		ct.loose.account.Used(was.model, int64(cost), false)
	case arrived && s.units[to].slot == 0 && s.rangeOf(to) == ct.loose.rangeOf(from):
		ct.loose.account.Fetched(was.model, -int64(cost))
		ct.holder.takeOver(s, to, was.model, cost)
	case !arrived: // nobody will tell whether it is read
		ct.loose.account.Fetched(was.model, -int64(cost))
		was.flags |= unaccounted
	}
}

// newModels returns the models of a new data set. It takes the shared ones from the loose files.
func (ct *catalog) newModels() (models []instance) {
	for i := range model.Specs {
		switch spec := &model.Specs[i]; {
		case spec.New == nil || ct.cfg.StreamsOnly && !spec.Basic:
		case spec.Shared && ct.loose != nil:
			models = append(models, ct.loose.models[len(models)])
		default:
			models = append(models, instance{spec.New(), spec})
		}
	}
	return models
}

// survey asks for the files of a suspected data set, unless a survey that covers it is in progress.
func (ct *catalog) survey(c detect.Candidate) {
	const maxSurveys = 4
	if !ct.surveys[c] && len(ct.surveys) < maxSurveys {
		ct.surveys[c] = true
		ct.effects.Survey(c)
	}
}

// setFor returns the data set that an inventory extends, or a new one. Other data sets that overlap the inventory are
// dropped, or merged into it if they have plans. It returns nil if a larger data set covers the inventory already.
func (ct *catalog) setFor(c detect.Candidate, inv *Inventory) *dataSet {
	overlap := make([]int, len(ct.sets))
	for _, ino := range inv.inos {
		if s, _ := ct.find(ino); s != nil {
			overlap[slices.Index(ct.sets, s)]++
		}
	}
	if len(overlap) == 0 || slices.Max(overlap) == 0 {
		return ct.newSet(c, len(inv.inos))
	}
	sets := slices.Clone(ct.sets)
	best := sets[slices.Index(overlap, slices.Max(overlap))]
	if best.Recursive && best.Root != c.Root && len(best.files) > len(inv.inos) {
		ct.survey(best.Candidate) // one of its folders has new files
		return nil
	}
	for i, s := range sets {
		switch {
		case overlap[i] == 0 || s == best:
		case s.orders.Planned():
			ct.absorb(best, s)
		default:
			ct.drop(s)
		}
	}
	best.Candidate = c
	return best
}

// absorb moves the files, plans and counters of another data set into s. What the other held stays in the cache, and
// its plans hold it again.
func (ct *catalog) absorb(s, other *dataSet) {
	ct.drop(other)
	numbers := make([]int32, len(other.files))
	for i, f := range other.files {
		if s.records != nil {
			numbers[i] = ct.addRecord(s, other.records.where[i])
		} else {
			numbers[i] = ct.addFile(s, f.ino, f.size, f.kind)
		}
		if other.epochs.Read(int32(i)) && !s.epochs.Read(numbers[i]) {
			s.epochs.Visit(numbers[i])
		}
	}
	s.orders.TakePlans(new(s.forOrders()), &other.orders, numbers)
	ct.takeCounters(s, other)
	s.addWeight(other.pace.weight)
	s.account.RaiseCredit(s.account.Credit + other.account.Credit)
}
