package content

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/spokefs/spokefs/fabric/spoke/internal/earlier"
	"github.com/spokefs/spokefs/internal/retry"
)

// The files that may be earlier versions outlast a restart, and a site's nodes share theirs through one of them, the registrar.

const (
	// tellEvery is how soon the registrar learns of a new file, and checkEvery how soon a new registrar learns of all.
	tellEvery, checkEvery = time.Second, 30 * time.Second
	// The list is saved after saveEvery, and savePerFile later for each file in it.
	saveEvery, savePerFile = 10 * time.Second, time.Millisecond
	// A node asks the registrar for so many files at once, and then for askRate a second. Data sets have far more.
	askBurst, askRate = 256, 4
)

// VersionStore keeps the list of files over a restart.
type VersionStore interface {
	// Load returns what was saved last, or nothing.
	Load() ([]byte, error)
	// Save replaces it atomically.
	Save([]byte) error
}

// VersionQuery tells the registrar of files, and asks for those of about a size unless that is 0.
type VersionQuery struct {
	Files []byte `json:"files"`
	Size  int64  `json:"size,omitempty"`
}

// VersionAnswer is the registrar's answer. With another Epoch than before, it has none of what it was told earlier.
type VersionAnswer struct {
	Files []byte `json:"files"`
	Epoch uint64 `json:"epoch"`
}

// siteVersions is a node's part in sharing the files.
type siteVersions struct {
	asks *rate.Limiter // of the searches that ask the registrar

	// As the registrar:
	all   earlier.Known // what the site's nodes have told
	epoch uint64        // random for each process, so that they notice when all is lost

	mu        sync.Mutex // guards the fields below
	told      uint64     // the number of the last own file that the registrar has
	toldEpoch uint64     // the registrar's epoch in its last answer
}

func newSiteVersions() *siteVersions {
	return &siteVersions{asks: rate.NewLimiter(askRate, askBurst), epoch: rand.Uint64()}
}

// AnswerAsRegistrar serves another node's Config.AskRegistrar.
func (s *Store) AnswerAsRegistrar(q VersionQuery) (VersionAnswer, error) {
	err := s.site.all.AddEncoded(q.Files)
	return VersionAnswer{Files: s.site.all.EncodeAbout(q.Size), Epoch: s.site.epoch}, err
}

func (s *Store) hasRegistrar() bool { return s.cfg.AskRegistrar != nil && s.cache.HasPeers() }

// exchange tells the registrar what it lacks, and returns the site's files of about a size. After a failure there are none.
func (s *Store) exchange(ctx context.Context, size int64) []earlier.File {
	site := s.site
	site.mu.Lock()
	told := site.told
	site.mu.Unlock()
	untold, last := s.recent.Known.EncodeSince(told)
	answer, err := s.cfg.AskRegistrar(ctx, VersionQuery{Files: untold, Size: size})
	if err != nil {
		return nil
	}
	var theirs earlier.Known
	if err := theirs.AddEncoded(answer.Files); err != nil {
		return nil
	}
	site.mu.Lock()
	defer site.mu.Unlock()
	site.told = last
	registrarLacksEarlier := answer.Epoch != site.toldEpoch && told > 0
	if registrarLacksEarlier {
		site.told = 0
	}
	site.toldEpoch = answer.Epoch
	return theirs.About(size)
}

// RunSharing keeps the registrar informed until ctx ends.
func (s *Store) RunSharing(ctx context.Context) {
	for checked := time.Now(); retry.Sleep(ctx, tellEvery); {
		last, files := s.recent.Known.Last()
		s.site.mu.Lock()
		isDue := last != s.site.told || time.Since(checked) >= checkEvery
		s.site.mu.Unlock()
		_, pays := s.cfg.DeltasPay()
		isWorthTelling := pays && files > 0
		if isDue && isWorthTelling && s.hasRegistrar() {
			asking, cancel := context.WithTimeout(ctx, checkEvery)
			s.exchange(asking, 0)
			cancel()
			checked = time.Now()
		}
	}
}

// LoadVersions reads the list that RunSaving has stored.
func (s *Store) LoadVersions(from VersionStore) error {
	saved, err := from.Load()
	if err != nil || len(saved) == 0 {
		return err
	}
	return s.recent.Known.AddEncoded(saved)
}

// RunSaving stores the list from time to time, and when ctx ends.
func (s *Store) RunSaving(ctx context.Context, to VersionStore, failed func(error)) {
	saved, files := s.recent.Known.Last()
	for running := true; running; {
		running = retry.Sleep(ctx, saveEvery+time.Duration(files)*savePerFile)
		var last uint64
		last, files = s.recent.Known.Last()
		if last == saved {
			continue
		}
		list, last := s.recent.Known.EncodeSince(0)
		if err := to.Save(list); err != nil {
			failed(err)
		} else {
			saved = last
		}
	}
}
