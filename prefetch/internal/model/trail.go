package model

const (
	// maxLinks is the size of each of the two generations of links.
	maxLinks = 1 << 15
	// minTrail is how many of a thread's visits must have been foretold before more are fetched.
	minTrail = 2
	// maxTrailed bounds the waiting predictions, and maxTrails the threads.
	maxTrailed, maxTrails = 4096, 1024
)

// trails follows a repeated order beside other jobs. Such a loader gives each worker the same files as before, so the two
// files that a thread has opened last tell its next.
type trails struct {
	silent
	links, older map[[2]int32]int32 // the file that followed each pair of files; older is the generation before
	threads      map[uint32]*trail
	predicted    []trailed // the oldest first
	cursor       fileCursor
}

// trailed is a file that a thread is expected to open in the given one of its visits.
type trailed struct {
	thread *trail
	visit  int
	file   int32
}

// trail is how far one thread has followed the links.
type trail struct {
	last     [2]int32 // its last two files, the newest last
	visits   int
	expected bool // a known order explained its last visit

	run   int      // visits in a row that the links foretold
	began uint32   // the data set's count of visits when that run began
	ahead int      // files predicted beyond the last visit
	end   [2]int32 // the last two of those
}

func (m *trails) after(pair [2]int32) (file int32, ok bool) {
	if file, ok = m.links[pair]; !ok {
		file, ok = m.older[pair]
	}
	return file, ok
}

func (m *trails) Observe(v View, e *Event) {
	if e.What != Matched || e.Process == 0 {
		return
	}
	t := m.threads[e.Process]
	if t == nil {
		if m.threads == nil || len(m.threads) >= maxTrails {
			m.threads = map[uint32]*trail{}
		}
		t = &trail{}
		m.threads[e.Process] = t
	}
	pair, interrupted := t.last, t.expected
	t.last, t.expected = [2]int32{pair[1], e.File.N}, e.Expected
	t.visits++
	if e.Expected || t.visits <= len(pair) {
		return
	}
	if file, ok := m.after(pair); ok && file == e.File.N && !interrupted {
		t.run++
		t.ahead = max(0, t.ahead-1)
	} else {
		t.run, t.ahead, t.began = 0, 0, v.Set().Visits
	}
	if m.links == nil || len(m.links) >= maxLinks {
		m.older, m.links = m.links, map[[2]int32]int32{}
	}
	m.links[pair] = e.File.N
	if t.run >= minTrail {
		m.predict(v, t)
	}
}

// predict gives a thread the part of the urgent visits that it has had of the latest.
func (m *trails) predict(v View, t *trail) {
	if t.ahead == 0 {
		t.end = t.last
	}
	s, l := v.Set(), v.Limits()
	urgent := max(v.Soon(), int(min(l.Space/8, l.Window)/s.MeanSize))
	for lead := min(4*t.run, 1+urgent*t.run/int(max(1, s.Visits-t.began))); t.ahead < lead && len(m.predicted) < maxTrailed; {
		file, ok := m.after(t.end)
		if !ok {
			return
		}
		t.ahead++
		t.end = [2]int32{t.end[1], file}
		m.predicted = append(m.predicted, trailed{t, t.visits + t.ahead, file})
	}
}

// Propose offers the oldest prediction that its thread has neither reached nor refuted. The cache has no room for a further
// large file for each thread.
func (m *trails) Propose(v View, urgent bool) Verdict {
	for ; urgent && len(m.predicted) > 0; m.predicted = m.predicted[1:] {
		next := m.predicted[0]
		f := v.File(next.file)
		reached, refuted := next.thread.visits >= next.visit, next.thread.run == 0
		tooLarge := f.Size > v.Limits().Space/32
		if reached || refuted || tooLarge {
			continue
		}
		if verdict := offerFile(v, Want{Model: Trail, Displaces: true}, f, m.cursor.in(f.Ino), View.Wanted); verdict != Refused {
			return verdict
		}
	}
	return Refused
}
