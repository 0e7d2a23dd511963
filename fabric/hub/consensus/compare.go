package consensus

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// Digest is what one voter's state was at the index of a comparison.
type Digest struct {
	Voter
	Sum string // equal for equal states
	// Err is Corrupt for a node that cannot read its state.
	Err error
}

const (
	// A comparison aims this many entries ahead, and further each time that the log is faster.
	firstLead, maxLead = 4, 1 << 16
	// digestPoll is how long a node waits for its digest before it replies that there is none yet.
	digestPoll = 5 * time.Second
)

var errLagging = errors.New("it does not catch up with the log")

// Digests returns a digest of each voter's state, all at one index. The group keeps working. A group of one voter has no digests.
func (l *Log) Digests(ctx context.Context) ([]Digest, error) {
	voters, err := l.Voters()
	if err != nil || len(voters) < 2 || l.relay == nil {
		return nil, err
	}
	all := make([]Digest, len(voters))
	for i, v := range voters {
		all[i].Voter = v
	}
	index, err := l.planStop(ctx, all)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var advancing sync.WaitGroup
	advancing.Go(func() {
		if err := l.advanceTo(ctx, index); err != nil {
			cancel(err)
		}
	})
	forEachAnswering(all, func(d *Digest) { d.Sum, d.Err = l.awaitDigest(ctx, d.Voter, index) })
	err = context.Cause(ctx)
	cancel(nil)
	advancing.Wait()
	return all, err
}

// forEachAnswering calls f concurrently for the voters that have not failed.
func forEachAnswering(all []Digest, f func(*Digest)) {
	var wg sync.WaitGroup
	for i := range all {
		if all[i].Err == nil {
			wg.Go(func() { f(&all[i]) })
		}
	}
	wg.Wait()
}

// planStop finds an index that no voter has passed, and makes all of them stop there. It notes those that fail.
func (l *Log) planStop(ctx context.Context, all []Digest) (uint64, error) {
	passed := func(d Digest) bool { return errors.Is(d.Err, fabric.Stale) }
	for lead := uint64(firstLead); lead <= maxLead; lead *= 4 {
		if err := (Anywhere{l}).Barrier(ctx); err != nil {
			return 0, err
		}
		index := l.appliedIndex() + lead
		forEachAnswering(all, func(d *Digest) { d.Err = l.askAbout(ctx, d.Voter, askStop, index).err })
		if !slices.ContainsFunc(all, passed) {
			return index, nil
		}
		for i := range all {
			if passed(all[i]) {
				all[i].Err = nil
			}
		}
	}
	return 0, errors.New("the log grows faster than the nodes can agree on an index")
}

// advanceTo adds empty entries until the log has reached an index.
func (l *Log) advanceTo(ctx context.Context, index uint64) error {
	for {
		seen, _ := l.fsm.last()
		if seen >= index {
			return nil
		}
		if err := (Anywhere{l}).Barrier(ctx); err != nil {
			return err
		}
	}
}

// awaitDigest asks a voter for its digest for as long as the voter makes progress.
func (l *Log) awaitDigest(ctx context.Context, v Voter, index uint64) (string, error) {
	var reached uint64
	advanced := time.Now()
	for {
		a := l.askAbout(ctx, v, askDigest, index)
		switch {
		case a.err != nil || len(a.result) > 0:
			return string(a.result), a.err
		case a.index > reached || a.index >= index:
			reached = a.index
			advanced = time.Now()
		case time.Since(advanced) > relayTime:
			return "", errLagging
		}
	}
}

// askAbout sends a voter a request about the stop at an index.
func (l *Log) askAbout(ctx context.Context, v Voter, kind byte, index uint64) answer {
	if err := ctx.Err(); err != nil {
		return answer{err: err}
	}
	ctx, cancel := context.WithTimeout(ctx, 2*digestPoll)
	defer cancel()
	if v.ID == l.cfg.Node {
		return l.answerAbout(ctx, kind, index)
	}
	request := binary.LittleEndian.AppendUint64(nil, index)
	a := l.relay.call(ctx, v.Addr, kind, request)
	if errors.Is(a.err, fabric.Unknown) { // the connection may have been idle since before a restart
		a = l.relay.call(ctx, v.Addr, kind, request)
	}
	return a
}

// answerAbout executes a request about the stop at an index.
func (l *Log) answerAbout(ctx context.Context, kind byte, index uint64) (a answer) {
	if kind == askStop {
		return answer{err: l.fsm.stops.add(index)}
	}
	ctx, cancel := context.WithTimeout(ctx, digestPoll)
	defer cancel()
	a.result, a.err = l.fsm.stops.digest(ctx, index)
	a.index = l.appliedIndex()
	return a
}
