package walk

import "slices"

// horizon is how many directories at the front of a queue are listed and predicted from.
const horizon = 192

// The IDs of a Walker's two queues.
const (
	forReading = iota // of a walk that reads files
	forListing        // of one that only lists
)

// queue holds directories in the order in which a depth-first walk will reach them. A directory leaves it once it
// is listed, its subdirectories have taken its place, and its files are predicted. It is in dirs, once, exactly if its
// inQueue[id] is set.
type queue struct {
	id   int // forReading or forListing
	dirs []*dir
	deep bool // the walk descends into subdirectories
}

// pushFront puts the directory in which the client is now at the front.
func (q *queue) pushFront(d *dir) {
	if len(q.dirs) > 0 && q.dirs[0] == d {
		return
	}
	if d.inQueue[q.id] {
		i := slices.Index(q.dirs, d)
		copy(q.dirs[1:i+1], q.dirs[:i])
		q.dirs[0] = d
		return
	}
	filesLeft := q.id == forReading && d.next < len(d.files[byName])
	if !d.listed || !d.expanded[q.id] || filesLeft {
		d.inQueue[q.id] = true
		q.dirs = slices.Insert(q.dirs, 0, d)
	}
}

func (q *queue) pushBack(d *dir) {
	if !d.inQueue[q.id] && !d.expanded[q.id] {
		d.inQueue[q.id] = true
		q.dirs = append(q.dirs, d)
	}
}

// first returns the first directory near the front that satisfies ok. On the way it expands and removes
// directories whose listings have arrived.
func (q *queue) first(w *Walker, ok func(*dir) bool) *dir {
	for i := 0; i < min(len(q.dirs), horizon); {
		d := q.dirs[i]
		if d.listed && !d.expanded[q.id] && q.deep {
			q.expand(w, i)
		}
		if ok(d) {
			return d
		}
		if q.id == forReading {
			w.startWalking(d)
		}
		if done := d.listed && (q.id == forListing || !d.hasFiles()); !done {
			i++
			continue
		}
		d.inQueue[q.id] = false
		copy(q.dirs[1:i+1], q.dirs[:i])
		q.dirs = q.dirs[1:]
	}
	return nil
}

// expand inserts the subdirectories of entry i behind it, beginning with the one that the client is in.
func (q *queue) expand(w *Walker, i int) {
	d := q.dirs[i]
	d.expanded[q.id] = true
	subdirs := d.subdirs[w.order()]
	start := max(0, slices.Index(subdirs, d.through))
	var add []*dir
	for n := range subdirs {
		if sub := w.dir(subdirs[(start+n)%len(subdirs)]); !sub.inQueue[q.id] && !sub.expanded[q.id] {
			sub.inQueue[q.id] = true
			add = append(add, sub)
		}
	}
	q.dirs = slices.Insert(q.dirs, i+1, add...)
}

func (q *queue) unlisted(w *Walker) *dir {
	return q.first(w, func(d *dir) bool { return !d.requested })
}
