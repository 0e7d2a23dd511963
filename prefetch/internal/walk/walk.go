// Package walk predicts programs that work through directories: imports that take several files of a package,
// and crawlers such as grep -r, tar and find, which take a whole tree.
package walk

import (
	"cmp"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
)

const (
	// MaxEntries is the largest directory that is walked. A larger one is left to the data set models.
	MaxEntries = 4096

	// Files of leastSample bytes that are read out of order are samples, and not a program's modules.
	leastSample = 256 << 10

	smallDir    = 64               // files; such a directory is fetched whatever the order of the reads, unless it is full of samples
	fewVisits   = 3                // so many do not show an order yet
	maxKnown    = 1 << 18          // directories and their entries
	maxListings = 64               // in progress
	maxAhead    = 8192             // files that are predicted, or directories that are listed, ahead of the client
	maxUpcoming = 512              // files
	idle        = 30 * time.Second // the pause after which everything is forgotten
)

// Entry is a regular file or a subdirectory.
type Entry struct {
	Name string
	Ino  fabric.Ino
	Size int64
	Dir  bool
	// Private is set for a directory that not everybody may enter, and Owner is then its user.
	Private bool
	Owner   uint32
}

// File is a prediction.
type File struct {
	Ino  fabric.Ino
	Size int64
	Kind prefetch.Kind
}

// The two orders in which programs go through a directory.
const (
	byName = iota
	asListed
)

// dir is a directory that a client has been in, or that a walk will reach. Its files, subdirs and place are empty until a
// complete listing has arrived.
type dir struct {
	ino       fabric.Ino
	requested bool                    // NextListing has returned it
	listed    bool                    // the result has arrived
	tooLarge  bool                    // that was incomplete: the directory is too large, or its listing has failed
	samples   int                     // files of leastSample bytes or more
	files     [2][]File               // in both orders
	subdirs   [2][]fabric.Ino         // in both orders
	place     map[fabric.Ino][2]int16 // where each file is in both orders

	early     []fabric.Ino // visited before the listing arrived
	visits    int          // to the files of the listing
	last      [2]int16     // the place of the latest of those
	travelled [2]int       // sum of the distances between successive visits
	through   fabric.Ino   // the subdirectory in which a file was last visited
	crossed   bool         // the visits have moved between its subdirectories, or from its own files to one
	shown     bool         // a client has listed it

	walked   bool    // its files are predicted
	next     int     // the first file not yet predicted
	prepared int     // the first file that Upcoming has not returned
	expanded [2]bool // by queue: its subdirectories have been queued
	inQueue  [2]bool // by queue
}

// Walker follows the reads and listings outside data sets. The zero value is ready.
type Walker struct {
	dirs     map[fabric.Ino]*dir
	known    int                 // entries of all dirs
	listings map[fabric.Ino]bool // in progress
	last     fabric.Instant      // of a visit or a client's listing

	recent    [8]fabric.Ino // directories of the last visits; a ring that visits indexes
	visits    int
	votes     int // above zero if reads follow names, below if they follow listings
	completed int // directories of which most files were read
	predicted int // visits to walked directories
	offered   int // files that have been predicted
	strays    int // visits to other directories than the walked ones

	reading, listing queue
	listCredit       int // directories that may still be listed ahead of a client that only lists

	tables tables
}

// touch forgets everything after a pause, since listings go stale, or when there is too much.
func (w *Walker) touch(now fabric.Instant) {
	if w.dirs == nil || now.Sub(w.last) > idle || w.known+len(w.dirs) > maxKnown {
		*w = Walker{dirs: map[fabric.Ino]*dir{}, listings: w.listings, listing: queue{id: forListing}}
	}
	if w.listings == nil {
		w.listings = map[fabric.Ino]bool{}
	}
	w.last = now
}

func (w *Walker) dir(ino fabric.Ino) *dir {
	d := w.dirs[ino]
	if d == nil {
		d = &dir{ino: ino}
		w.dirs[ino] = d
	}
	return d
}

func (w *Walker) order() int {
	if w.votes < 0 {
		return asListed
	}
	return byName
}

// Visit takes the opening of a file and reports whether its directory is being walked.
func (w *Walker) Visit(a *prefetch.Access) bool {
	if a.Parent == 0 {
		return false
	}
	w.touch(a.At)
	w.recent[w.visits%len(w.recent)] = a.Parent
	w.visits++
	w.tables.visit(a)
	near := 0
	for _, ino := range w.recent {
		if ino == a.Parent {
			near++
		}
	}
	d := w.dir(a.Parent)
	if !d.listed && len(d.early) < smallDir {
		d.early = append(d.early, a.Ino)
	}
	w.step(d, a.Ino)
	if near >= 3 || w.reading.deep && near >= 2 {
		w.reading.pushFront(d)
	}
	if d.walked {
		w.predicted++
	} else {
		w.strays++
		if w.strays%256 == 0 {
			w.completed /= 2
		}
	}
	// Whoever has listed a tree and then reads half a directory in order is taken to be copying the tree.
	treeListed := w.listing.deep && d.shown
	copying := treeListed && d.visits >= max(smallDir/2, len(d.place)/2) && d.inOrder()
	if copying {
		w.completed = max(w.completed, 2)
	}
	w.reading.deep = w.completed >= 2
	w.climb(a, copying)
	isSample := a.Size >= leastSample && d.visits > 2*fewVisits && !d.inOrder()
	return d.walked && !isSample
}

// step records how far a visit is from the one before, in both orders.
func (w *Walker) step(d *dir, ino fabric.Ino) {
	place, ok := d.place[ino]
	if !ok {
		return
	}
	var jump [2]int
	for o := range place {
		if d.visits > 0 {
			jump[o] = int(max(place[o]-d.last[o], d.last[o]-place[o]))
		}
		d.travelled[o] += jump[o]
	}
	w.votes = max(-32, min(32, w.votes+cmp.Compare(jump[asListed], jump[byName])))
	d.last = place
	d.visits++
	if d.visits == (len(d.place)*3+3)/4 {
		w.completed++
	}
	if d.walked && len(d.place) > smallDir {
		d.next = max(d.next, int(place[w.order()]))
	}
}

// minStepsAcross is how many average steps it must take to cross a directory that is read in order. Random visits need three.
const minStepsAcross = 12

// inOrder reports whether the visits to a directory move in small steps.
func (d *dir) inOrder() bool {
	steps := d.visits - 1
	return steps >= fewVisits && min(d.travelled[byName], d.travelled[asListed]) <= steps*len(d.place)/minStepsAcross
}

// climb queues the directories in which a crawler has moved from one subdirectory to another. It never goes
// higher than the crawler has read or, if it is copying, listed, since that may be where the crawl ends.
func (w *Walker) climb(a *prefetch.Access, copying bool) {
	child := a.Parent
	for _, ino := range a.Above {
		if ino == 0 {
			return
		}
		up := w.dir(ino)
		fromSibling := up.through != 0 && up.through != child
		hasOwnVisits := up.visits+len(up.early) > 0
		up.crossed = up.crossed || fromSibling || hasOwnVisits
		copying = copying && up.shown
		up.through = child
		if (up.crossed || copying) && w.reading.deep {
			w.reading.pushBack(up)
		}
		child = ino
	}
}

// ClientListed takes a client's listing of the directory a.Ino or, if a.Parent is set, a subdirectory that such
// a listing has shown. Whoever lists a tree wants those next, and one after the other they would cost round
// trips each. Once the client lists one of them, the whole subtree is listed ahead.
func (w *Walker) ClientListed(a *prefetch.Access) {
	w.touch(a.At)
	if a.Parent != 0 {
		if parent := w.dirs[a.Parent]; parent == nil || !parent.requested {
			w.listCredit = min(w.listCredit+1, maxAhead)
			w.listing.pushBack(w.dir(a.Ino))
		}
		return
	}
	d := w.dir(a.Ino)
	d.shown = true
	w.listing.deep = d.requested
	if w.listing.deep {
		w.listCredit = min(max(w.listCredit+4, maxListings), maxAhead)
		w.listing.pushFront(d)
	}
}

// NextListing returns a directory that the caller should list and pass to Listed.
func (w *Walker) NextListing() (fabric.Ino, bool) {
	if len(w.listings) >= maxListings {
		return 0, false
	}
	var d *dir
	if w.mayOffer() {
		d = w.reading.unlisted(w)
	}
	if d == nil && w.listCredit > 0 {
		d = w.listing.unlisted(w)
		if d != nil {
			w.listCredit--
		}
	}
	if d == nil {
		return 0, false
	}
	d.requested = true
	w.listings[d.ino] = true
	return d.ino, true
}

// Listed takes the entries of a directory, in the order of its listing. complete is false if there were more than
// MaxEntries or the listing failed. It ignores a listing that it has not asked for.
func (w *Walker) Listed(ino fabric.Ino, entries []Entry, complete bool) {
	d, asked := w.dirs[ino], w.listings[ino]
	delete(w.listings, ino)
	if !asked || d == nil || d.listed {
		return
	}
	d.listed, d.tooLarge = true, !complete
	if !complete {
		return
	}
	w.known += len(entries)
	d.place = make(map[fabric.Ino][2]int16, len(entries))
	for _, o := range []int{asListed, byName} {
		if o == byName {
			slices.SortFunc(entries, func(a, b Entry) int { return cmp.Compare(a.Name, b.Name) })
		}
		for _, e := range entries {
			if e.Dir {
				d.subdirs[o] = append(d.subdirs[o], e.Ino)
				continue
			}
			if o == asListed && e.Size >= leastSample {
				d.samples++
			}
			place := d.place[e.Ino]
			place[o] = int16(len(d.files[o]))
			d.place[e.Ino] = place
			d.files[o] = append(d.files[o], File{e.Ino, e.Size, prefetch.KindOf(e.Name)})
		}
	}
	for _, ino := range d.early {
		w.step(d, ino)
	}
}

// mayOffer limits how far predictions run ahead of the visits that confirm them.
func (w *Walker) mayOffer() bool {
	return w.offered-w.predicted < min(2*smallDir+4*w.predicted, maxAhead)
}

// Peek returns the next file to fetch.
func (w *Walker) Peek() (File, bool) {
	if d := w.current(); d != nil {
		return d.files[w.order()][d.next], true
	}
	return File{}, false
}

// Advance moves past the file that Peek returned.
func (w *Walker) Advance() {
	if d := w.current(); d != nil {
		d.next++
		w.offered++
	}
}

// Upcoming returns the files that Peek is about to reach, each once: those within lead bytes, where a file counts for
// at most most bytes.
func (w *Walker) Upcoming(lead, most int64) (files []File) {
	var ahead int64
	count := 0
	w.reading.first(w, func(d *dir) bool {
		w.startWalking(d)
		if !d.hasFiles() || w.pausedIn(d) {
			return false
		}
		for i, f := range d.files[w.order()][d.next:] {
			if d.next+i >= d.prepared {
				files, d.prepared = append(files, f), d.next+i+1
			}
			ahead, count = ahead+min(f.Size, most), count+1
			if ahead >= lead || count == maxUpcoming {
				return true
			}
		}
		return false
	})
	return files
}

// current returns the first queued directory with files left to predict.
func (w *Walker) current() *dir {
	return w.reading.first(w, func(d *dir) bool {
		w.startWalking(d)
		if !d.hasFiles() || w.pausedIn(d) {
			return false
		}
		// The directory being read is always served, so that wrong predictions elsewhere cannot starve it.
		return w.mayOffer() || slices.Contains(w.recent[:], d.ino) && d.next < int(d.last[w.order()])+2*smallDir
	})
}

// startWalking begins to predict the files of a queued directory, if it qualifies.
func (w *Walker) startWalking(d *dir) {
	if !d.listed || d.walked || d.tooLarge {
		return
	}
	small := len(d.place) <= smallDir
	fetchedWhole := small && d.samples < smallDir/2
	aheadOfCrawler := w.reading.deep && d.visits <= fewVisits
	d.walked = fetchedWhole || d.inOrder() || aheadOfCrawler
	if d.walked && !small && d.visits > 0 {
		d.next = int(d.last[w.order()])
	}
}

// hasFiles reports whether a directory is being walked, and has files left to predict.
func (d *dir) hasFiles() bool { return d.walked && d.next < len(d.files[byName]) }
