package trainbench

import (
	"bufio"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zeebo/xxh3"
	"golang.org/x/sync/errgroup"
)

// Limits of a trace.
const (
	maxStreams    = 4096
	maxReadLength = 256 << 20
	maxTraceTime  = 30 * 24 * time.Hour
	streamsPerJob = 1000
)

// TimedRead is one row of a trace.
type TimedRead struct {
	Time           time.Duration // when a consumer that never waits needs the bytes
	Stream         int           // a stream makes its reads one after another; Stream/1000 is its job
	File           string        // a relative path, or any name
	Offset, Length int64
	Size           int64 // of the file
}

// Trace is a list of timed reads.
type Trace struct {
	Lead  time.Duration // how far the loader runs ahead of the consumer
	Reads []TimedRead
	// Unread has the sizes of files that exist but are never read, by path.
	Unread map[string]int64
}

// ParseTrace reads CSV rows of time,stream,file,offset,length,size, with times in seconds. The rows
// may follow comment lines, of which "# lead=SECONDS" sets the lead, and a line of column names.
func ParseTrace(r io.Reader) (*Trace, error) {
	in, t, comments := bufio.NewReader(r), &Trace{}, 0
	for ; ; comments++ {
		if b, err := in.Peek(1); err != nil || b[0] != '#' {
			break
		}
		line, err := in.ReadString('\n')
		for field := range strings.FieldsSeq(line[1:]) {
			if value, ok := strings.CutPrefix(field, "lead="); ok && err == nil {
				t.Lead, err = parseSeconds(value)
			}
		}
		if err != nil && err != io.EOF {
			return nil, fmt.Errorf("line %d: %w", comments+1, err)
		}
	}
	rows := csv.NewReader(in)
	rows.Comment, rows.FieldsPerRecord, rows.ReuseRecord = '#', -1, true
	for {
		fields, err := rows.Read()
		if err == io.EOF {
			return t, nil
		} else if err != nil {
			return nil, err
		}
		if len(t.Reads) == 0 && fields[0] == "time" {
			continue
		}
		rd, err := parseRead(fields)
		if err != nil {
			line, _ := rows.FieldPos(0)
			return nil, fmt.Errorf("line %d: %w", comments+line, err)
		}
		t.Reads = append(t.Reads, rd)
	}
}

func parseRead(fields []string) (TimedRead, error) {
	if len(fields) < 6 {
		return TimedRead{}, fmt.Errorf("got %d columns, want time,stream,file,offset,length,size", len(fields))
	}
	rd := TimedRead{File: strings.Clone(fields[2])}
	var errs [5]error
	rd.Time, errs[0] = parseSeconds(fields[0])
	rd.Stream, errs[1] = strconv.Atoi(fields[1])
	rd.Offset, errs[2] = strconv.ParseInt(fields[3], 10, 64)
	rd.Length, errs[3] = strconv.ParseInt(fields[4], 10, 64)
	rd.Size, errs[4] = strconv.ParseInt(fields[5], 10, 64)
	return rd, errors.Join(errs[:]...)
}

func parseSeconds(text string) (time.Duration, error) {
	s, err := strconv.ParseFloat(text, 64)
	if err == nil {
		err = inRange("a time in seconds", s, 0, maxTraceTime.Seconds())
	}
	return time.Duration(s * float64(time.Second)), err
}

func (rd TimedRead) path() string { return path.Clean(strings.TrimLeft(rd.File, "/")) }

// Dataset generates the files that the trace reads.
func (t *Trace) Dataset() (*Dataset, error) {
	sizes := map[string]int64{}
	for i, rd := range t.Reads {
		var name error
		if !filepath.IsLocal(rd.path()) || rd.path() == "." {
			name = fmt.Errorf("file %q is not a path inside the data set", rd.File)
		}
		if err := errors.Join(name, inRange("size", rd.Size, 0, 1<<40), inRange("offset", rd.Offset, 0, 1<<40),
			inRange("length", rd.Length, 0, maxReadLength), inRange("stream", rd.Stream, 0, 1<<31-1)); err != nil {
			return nil, fmt.Errorf("read %d of the trace: %w", i+1, err)
		}
		sizes[rd.path()] = max(sizes[rd.path()], rd.Size)
	}
	if len(sizes) == 0 {
		return nil, errors.New("the trace has no reads")
	}
	for name, size := range t.Unread {
		sizes[name] = max(sizes[name], size)
	}
	d, id := &Dataset{}, xxh3.New()
	for _, name := range slices.SortedFunc(maps.Keys(sizes), comparePaths) {
		d.Files = append(d.Files, newFile(name, sizes[name]))
		fmt.Fprintln(id, name, sizes[name])
	}
	d.Name = fmt.Sprintf("trace-%08x", uint32(id.Sum64()))
	return d, nil
}

// jobClock tracks how far a job has fallen behind its ideal schedule.
type jobClock struct {
	first time.Duration // ideal time of its first step

	mu         sync.Mutex    // guards what follows
	last       time.Duration // latest ideal time of a completed read
	delay      time.Duration
	firstDelay time.Duration // the part of delay caused by the reads of the first step
}

func (j *jobClock) currentDelay() time.Duration {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.delay
}

// complete records that a read that was ideally needed at due finished at now.
func (j *jobClock) complete(due, now time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()
	late := max(0, now-due-j.delay)
	j.delay, j.last = j.delay+late, max(j.last, due)
	if due == j.first {
		j.firstDelay += late
	}
}

// Run lists the trace's data set on a target and plays the trace in real time. The row has one epoch.
//
// Each job has a delay D. A stream issues a read when its previous one is complete and the clock has
// reached Time + D - Lead. A read that completes after Time + D stalls its job, and D grows by the
// difference. AU is ideal span / (ideal span + stall), summed over jobs, without their first steps.
func (t *Trace) Run(ctx context.Context, d *Dataset, target Target, opt RunOptions) (Row, error) {
	p := &player{lead: t.Lead, limit: opt.Limit, files: map[string]*File{}, jobs: map[int]*jobClock{}, origin: maxTraceTime}
	for _, f := range d.Files {
		p.files[f.Path] = f
	}
	streams := map[int][]TimedRead{}
	for _, rd := range t.Reads {
		streams[rd.Stream] = append(streams[rd.Stream], rd)
		p.origin = min(p.origin, rd.Time)
		j := p.jobs[rd.Stream/streamsPerJob]
		if j == nil {
			j = &jobClock{first: rd.Time}
			p.jobs[rd.Stream/streamsPerJob] = j
		}
		j.first = min(j.first, rd.Time)
	}
	if err := inRange("the number of streams", len(streams), 1, maxStreams); err != nil {
		return Row{}, err
	}
	row, err := listFirst(ctx, d, target)
	if err != nil {
		return row, err
	}
	p.bar = newBar(opt.Progress, target.Name, len(t.Reads))
	defer p.bar.close()
	var e Epoch
	var bytes atomic.Int64
	err = target.measure(ctx, &e, func() error {
		g, ctx := errgroup.WithContext(ctx)
		p.began = time.Now()
		for _, reads := range streams {
			g.Go(func() error {
				return target.withReader(d, false, &bytes, func(r *reader) error { return p.play(ctx, r, reads) })
			})
		}
		return g.Wait()
	})
	if err != nil {
		return row, fmt.Errorf("%s: %w", target.Name, err)
	}
	var span, stall, firstWait time.Duration
	for _, j := range p.jobs {
		span = span + max(0, j.last-j.first)
		stall = stall + j.delay - j.firstDelay
		firstWait = firstWait + j.firstDelay
	}
	e.Steps, e.TotalSteps, e.Bytes = int(p.played.Load()), len(t.Reads), bytes.Load()
	e.setTimes(span, stall, firstWait, time.Since(p.began))
	row.Epochs = []Epoch{e}
	return row, nil
}

// player is the state that the streams of a trace share.
type player struct {
	lead, limit time.Duration
	origin      time.Duration // the trace's time at began
	began       time.Time
	files       map[string]*File
	jobs        map[int]*jobClock
	bar         *bar
	played      atomic.Int64
}

func (p *player) now() time.Duration { return p.origin + time.Since(p.began) }

func (p *player) play(ctx context.Context, r *reader, reads []TimedRead) error {
	job := p.jobs[reads[0].Stream/streamsPerJob]
	for i, rd := range reads {
		for { // the job's delay may grow while we sleep
			issue := rd.Time + job.currentDelay() - p.lead
			if p.limit > 0 && max(issue, p.now())-p.origin >= p.limit {
				return nil
			}
			if issue <= p.now() {
				break
			}
			if err := sleepUntil(ctx, p.began.Add(issue-p.origin)); err != nil {
				return err
			}
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		f := p.files[rd.path()]
		if n := min(rd.Length, f.Size-rd.Offset); n > 0 {
			last := i+1 == len(reads) || reads[i+1].File != rd.File || rd.Offset == 0 && n == f.Size
			if err := r.read(ctx, read{file: f, off: rd.Offset, len: n, last: last}); err != nil {
				return err
			}
		}
		job.complete(rd.Time, p.now())
		p.played.Add(1)
		p.bar.increment()
	}
	return nil
}
