package standby

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/crypt"
	"github.com/spokefs/spokefs/storage/disk"
)

// standbyRecord is the content of datadir.StandbyFile. It lets a promotion continue after a crash.
type standbyRecord struct {
	Version int    `json:"version"`
	ID      string `json:"id"`
	// Promotion is set before the standby claims the promotion of that number.
	Promotion uint64 `json:"promotion,omitempty"`
	// Plan is set before the state is changed. From then on no segment is applied.
	Plan *promotionPlan `json:"plan,omitempty"`
}

// Standby follows a hub through its own bucket, until it is promoted. Its config is that of the hub that it will become.
type Standby struct {
	deps      Deps
	unlock    func() error
	record    standbyRecord // zero if the directory is a hub's by now
	copy      hubCopy
	authority authority

	unlocked      []crypt.Key // the bucket's keys when the replica was opened
	configChecked bool
	failing       bool
	scrubError    string // of the last round
	reporter      replica.Reporter
	claims        hubbucket.Claims // as rest has last read them, or nil
	attentive     int              // for so many more steps, because an operator plans a promotion
	reported      bool             // the last step has written a report
	opened        time.Time
	last          atomic.Pointer[replica.Report] // nil until the first step has ended
}

// Open locks a data directory that is empty, a standby's, or that of a hub that was one.
func Open(cfg config.Hub, deps Deps) (*Standby, error) {
	data, err := deps.Claim(cfg.Data)
	if err != nil {
		return nil, err
	}
	s := &Standby{
		deps: deps, unlock: data.Unlock, opened: deps.Now(), copy: hubCopy{cfg: cfg, dir: data.Dir, now: deps.Now, memory: deps.Memory},
	}
	s.authority.copy = &s.copy
	if err := s.load(); err != nil {
		return nil, errors.Join(err, data.Unlock())
	}
	return s, nil
}

func (s *Standby) load() error {
	p, err := disk.ReadFile(s.copy.dir, datadir.StandbyFile)
	if err != nil {
		return err
	}
	if len(p) > 0 {
		if json.Unmarshal(p, &s.record) != nil || s.record.Version != 1 {
			return fmt.Errorf("the file %s in %s is damaged, or of a later release", datadir.StandbyFile, s.copy.cfg.Data)
		}
		return nil
	}
	if term, err := datadir.ReadNumber(s.copy.dir, datadir.TermFile); err != nil || term > 0 {
		return err
	}
	if err := undoRefusedStart(s.copy.dir); err != nil {
		return err
	}
	if err := datadir.CheckEmpty(s.copy.dir, s.copy.cfg); err != nil {
		return fmt.Errorf("a new standby needs an empty data directory: %w", err)
	}
	s.record = standbyRecord{Version: 1, ID: hex.EncodeToString(s.deps.RandomBytes("standby", 16))}
	return s.save()
}

// undoRefusedStart empties a data directory that has only what a new hub writes before it finds that its bucket is taken.
func undoRefusedStart(dir disk.Dir) error {
	early := []string{datadir.CacheDir, "node", "cluster"}
	entries, err := dir.List()
	for _, e := range entries {
		if e.Name != "LOCK" && e.Name != "lost+found" && !slices.Contains(early, e.Name) {
			return nil
		}
	}
	for i := 0; err == nil && i < len(early); i++ {
		err = dir.RemoveAll(early[i])
	}
	return err
}

func (s *Standby) save() error {
	p, err := json.Marshal(s.record)
	if err != nil {
		return err
	}
	return disk.WriteFile(s.copy.dir, datadir.StandbyFile, p)
}

func (s *Standby) promoted() bool { return s.record.ID == "" }

// Close unlocks the data directory.
func (s *Standby) Close() error { return errors.Join(s.copy.close(), s.unlock()) }

// Run follows the hub, and returns nil once the standby is promoted. It retries every failure but that of a wrong config.
func (s *Standby) Run(ctx context.Context) error {
	for !s.promoted() {
		asked := s.authority.sealed
		err := s.step(ctx)
		var fatal *fatalError
		switch {
		case s.promoted():
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.As(err, &fatal):
			return fatal.error
		}
		idle := err == nil && !s.failing && s.copy.idle() && !s.authority.sealed && !asked
		s.report(ctx, err, !idle || !s.reported)
		s.rest(ctx, idle)
	}
	return nil
}

// fatalError ends Run.
type fatalError struct{ error }

// step catches up, and promotes the standby if the hub has handed over or the operator has given up on it.
func (s *Standby) step(ctx context.Context) error {
	if err := s.findHub(ctx); err != nil {
		return err
	}
	if s.record.Promotion == 0 {
		wanted := s.copy.replica.Next().In(s.claims, replica.Takeover)
		if err := s.copy.follow(ctx, s.attentive == 0); err != nil {
			return err
		}
		if err := s.checkConfig(ctx); err != nil {
			return err
		}
		if wanted { // unless the operator has given up while the standby caught up
			var err error
			if wanted, err = s.copy.replica.Next().Has(ctx, replica.Takeover); err != nil {
				return err
			}
		}
		if !wanted && !s.copy.sealed() {
			s.scrub(ctx)
			return nil
		}
		s.record.Promotion = s.copy.replica.Next().Number
	}
	return s.promote(ctx)
}

// findHub opens the replica. It does so again for the streams of a later hub, and after a rotation, which may call for
// a master key without which the standby could not start as the hub.
func (s *Standby) findHub(ctx context.Context) (err error) {
	following := s.copy.replica.Plain != nil
	var keys []crypt.Key
	if following {
		if s.record.Promotion != 0 {
			return nil
		}
		if s.claims == nil {
			if s.claims, err = hubbucket.ReadClaims(ctx, s.copy.replica.Stored); err != nil {
				return err
			}
		}
		keys = s.unlocked
		if !s.reported || !s.copy.idle() || s.failing { // so only before a step that writes a report
			if keys, err = crypt.Keys(ctx, s.copy.replica.Stored); err != nil {
				return err
			}
		}
		if !s.copy.replica.Next().In(s.claims, replica.Claimed) && slices.EqualFunc(keys, s.unlocked, sameKey) {
			return nil
		}
	}
	r, err := OpenReplica(ctx, s.copy.cfg, s.deps.Host)
	if !following && (errors.Is(err, storage.ErrDenied) || errors.Is(err, storage.ErrInvalid)) {
		return &fatalError{err}
	}
	if err != nil {
		return err
	}
	if s.record.Promotion != 0 {
		r.Promotions = s.record.Promotion - 1
	}
	s.copy.replica = r
	s.unlocked = keys
	s.reporter = replica.Reporter{}
	return s.copy.close()
}

func sameKey(a, b crypt.Key) bool {
	return a.Scope == b.Scope && a.Version == b.Version && a.Master == b.Master
}

// checkConfig finds a wrong config long before a promotion would.
func (s *Standby) checkConfig(ctx context.Context) error {
	if err := s.authority.update(ctx); err != nil || s.configChecked {
		return err
	}
	for _, warning := range s.copy.warnings() {
		s.deps.Log.Warn("the config differs from the hub's", "what", warning)
	}
	s.configChecked = true
	s.deps.Log.Info("following the hub")
	return nil
}

// report tells the log and the status how a step has ended, and with write the bucket too.
func (s *Standby) report(ctx context.Context, err error, write bool) {
	s.reported = write
	r := replica.Report{
		At: s.deps.Now(), Groups: s.copy.report(), Warnings: s.copy.warnings(), ScrubError: s.scrubError,
		NewestClusterVersion: s.copy.cfg.Versions().Max, KeyRequest: s.authority.request(),
	}
	if err != nil {
		r.Error = err.Error()
	}
	if write && s.copy.replica.Plain != nil && !errors.Is(err, ErrNothingShipped) { // else it may be a hub's own bucket
		err = errors.Join(err, s.reporter.Write(ctx, s.copy.replica, r))
	}
	switch {
	case err != nil && !s.failing:
		s.deps.Log.Warn("cannot follow the hub; will retry", "err", err)
	case err == nil && s.failing:
		s.deps.Log.Info("caught up with the hub")
	}
	if s.failing = err != nil; s.failing {
		r.Error = err.Error()
	}
	s.last.Store(&r)
}

// Describe fills in a status whose time is set. It may be called while Run runs.
func (s *Standby) Describe(status *admin.Status) {
	out := &admin.StandbyStatus{Incomplete: true}
	status.Role = "standby"
	status.Node = s.copy.cfg.Name
	status.Speaks = s.copy.cfg.Versions()
	status.Standby = out
	r := s.last.Load()
	if r == nil {
		return
	}
	out.ReportError = r.Problem()
	out.Incomplete = len(r.Groups) == 0
	for _, g := range r.Groups {
		if g.LeftOut != "" {
			out.LeftOut = append(out.LeftOut, g.Namespace)
			continue
		}
		if g.AsOf.IsZero() {
			g.AsOf = s.opened
			out.Incomplete = true
			out.Copying = append(out.Copying, cmp.Or(g.Namespace, "the hub's settings"))
		}
		out.Lag = max(out.Lag, status.Time.Sub(g.AsOf))
	}
}

const (
	// idleLooks is how many times FollowEvery an idle standby rests. It reports after every second step.
	idleLooks = 3
	// While an operator is at work, the standby looks attentiveLooks times as often, for attentiveSteps after the last request.
	attentiveLooks = 5
	attentiveSteps = 24
)

// rest waits for the next step, which comes early if the operator asks for something.
func (s *Standby) rest(ctx context.Context, idle bool) {
	looks, every := 1, replica.FollowEvery
	if s.attentive > 0 {
		s.attentive--
		looks, every = attentiveLooks, every/attentiveLooks
	} else if idle {
		looks = idleLooks
	}
	for range looks {
		if !retry.Sleep(ctx, every) || s.copy.replica.Plain == nil {
			continue
		}
		next := s.copy.replica.Next()
		s.claims, _ = hubbucket.ReadClaims(ctx, next.Bucket) // the next step tries again, and reports a failure
		planned := next.In(s.claims, replica.Planned)
		if planned {
			next.Cancel(ctx, replica.Planned) // or the next look does
		}
		if planned || next.In(s.claims, replica.Handover) || next.In(s.claims, replica.Takeover) {
			s.attentive = attentiveSteps
			return
		}
	}
}
