// Package audit is a node's log of administrative changes and refusals (docs/internals/formats/audit.md).
//
// A node appends to files of its own, so it can record without a quorum and at any cluster version. Hub nodes copy each
// other's files, so the log can be read at any of them and outlives the loss of one.
package audit

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/internal/keylimit"
	"github.com/spokefs/spokefs/storage/disk"
)

// DirName is the log's directory inside a node's data directory.
const DirName = "audit"

// Limits of an entry, in bytes.
const (
	maxDetails = 4 << 10
	maxText    = 512
)

// Log is a node's audit log. It is safe for concurrent use.
type Log struct {
	data disk.Dir // the node's data directory
	node string
	now  func() time.Time

	perAddress, perUser, perClass keylimit.Limiter // of refusals

	mu         sync.Mutex // guards the fields below
	active     map[Class]*activeSegment
	suppressed map[Class]int // refusals since the last summary
	closed     bool
}

// activeSegment is a file to which this process appends.
type activeSegment struct {
	segment
	file disk.File
}

// New returns the log in a node's data directory. It touches the disk only when it is used.
func New(data disk.Dir, node string, now func() time.Time) *Log {
	return &Log{
		data: data, node: node, now: now, active: map[Class]*activeSegment{}, suppressed: map[Class]int{},
		perAddress: keylimit.Limiter{Burst: 100, Every: time.Second},
		perUser:    keylimit.Limiter{Burst: 100, Every: time.Second},
		perClass:   keylimit.Limiter{Burst: 1000, Every: time.Second / 5},
	}
}

func newID(t time.Time) string {
	var random [4]byte
	rand.Read(random[:])
	return fmt.Sprintf("%016x%x", t.UnixNano(), random)
}

// Record makes an entry durable. It gives a new entry its ID, time and node. Recording the entry again replaces it.
func (l *Log) Record(class Class, e *admin.AuditEntry) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.recordLocked(class, e)
}

func (l *Log) recordLocked(class Class, e *admin.AuditEntry) error {
	if l.closed {
		return errors.New("audit log: the node is stopping")
	}
	now := l.now()
	if e.ID == "" {
		e.ID, e.Time, e.Node = newID(now), now.UTC(), l.node
	}
	for _, text := range []*string{&e.User, &e.Action, &e.Namespace, &e.Tenant, &e.Target, &e.Error} {
		if len(*text) > maxText {
			*text = strings.ToValidUTF8((*text)[:maxText], "") + "..."
		}
	}
	if len(e.Details) > maxDetails {
		e.Details, _ = json.Marshal(map[string]string{"truncated": string(e.Details[:maxDetails/4])})
	}
	line, err := json.Marshal(e)
	if err == nil {
		err = l.appendLocked(class, append(line, '\n'), now)
	}
	if err != nil {
		return fmt.Errorf("audit log: %w", err)
	}
	return nil
}

func (l *Log) appendLocked(class Class, line []byte, now time.Time) (err error) {
	s := l.active[class]
	if s == nil || s.Size >= segmentBytes || now.Sub(s.created()) >= segmentAge {
		if s, err = l.rotateLocked(class, now); err != nil {
			return err
		}
	}
	if _, err = s.file.WriteAt(line, s.Size); err == nil {
		err = s.file.Sync()
	}
	if s.Size += int64(len(line)); err != nil {
		s.Size = segmentBytes // it may end in half a line, so the next entry begins a new segment
	}
	return err
}

// rotateLocked begins a new segment, and deletes the oldest ones if the log is full.
func (l *Log) rotateLocked(class Class, now time.Time) (*activeSegment, error) {
	if old := l.active[class]; old != nil {
		old.file.Close() // all that matters was synced
		delete(l.active, class)
	}
	dir, err := l.data.Dir(DirName)
	if err != nil {
		return nil, err
	}
	if err := l.pruneLocked(dir); err != nil {
		return nil, err
	}
	s := &activeSegment{Name: fmt.Sprintf("%s-%s.jsonl", class, newID(now))}
	if s.file, err = dir.Open(s.Name, disk.CreateNew); err != nil {
		return nil, err
	}
	if err := dir.Sync(); err != nil {
		return nil, errors.Join(err, s.file.Close())
	}
	l.active[class] = s
	return s, nil
}

// Refuse records a refusal, unless there have been too many. Those are counted, and Summarize records their number.
// known says whether the caller has proved to be e.User.
func (l *Log) Refuse(e admin.AuditEntry, known bool) error {
	class, perSource, source := Anonymous, &l.perAddress, keylimit.Network(e.From)
	if known {
		class, perSource, source = Refusal, &l.perUser, e.User
	}
	e.Outcome = admin.AuditRefused
	now := l.now()
	allowed := perSource.Take(source, now) == 0 && l.perClass.Take(string(class), now) == 0
	l.mu.Lock()
	defer l.mu.Unlock()
	if !allowed {
		l.suppressed[class]++
		return nil
	}
	return l.recordLocked(class, &e)
}

// Summarize records how many refusals got no entry since the last call.
func (l *Log) Summarize() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for class, n := range l.suppressed {
		e := admin.AuditEntry{
			Action: "audit.summary", Outcome: admin.AuditRefused, Count: n,
			Error: fmt.Sprintf("%d more refusals were not recorded one by one", n),
		}
		if err := l.recordLocked(class, &e); err != nil {
			return err
		}
		delete(l.suppressed, class)
	}
	return nil
}

// Close summarizes, and closes the files.
func (l *Log) Close() error {
	errs := []error{l.Summarize()}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	for _, s := range l.active {
		errs = append(errs, s.file.Close())
	}
	clear(l.active)
	return errors.Join(errs...)
}
