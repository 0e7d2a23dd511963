package engine

import (
	"errors"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch/internal/planner"
)

// Store keeps the engine's state file.
type Store interface {
	// Load returns what was saved last, or nothing.
	Load() ([]byte, error)
	// Save replaces it atomically.
	Save([]byte) error
}

const saveEvery = time.Minute

// load restores the saved state. The state is only an aid, so any fault means a cold start.
func (e *Engine) load() {
	if e.deps.Store == nil {
		return
	}
	data, err := e.deps.Store.Load()
	if err == nil && len(data) == 0 {
		return
	}
	var state planner.State
	if err == nil {
		state, err = planner.DecodeState(data)
	}
	if err == nil && (state.Namespace != e.deps.Namespace || state.History != e.deps.History) {
		err = errors.New("it belongs to another namespace, or to this one before a restore")
	}
	if err != nil {
		e.deps.Slog.Warn("prefetch state ignored; the models start from nothing", "err", err)
		return
	}
	e.planner.Restore(state)
}

// saveIfDue copies the state in the loop and writes it in the background.
func (e *Engine) saveIfDue(now fabric.Instant) {
	if !e.unsaved || now.Sub(e.saved) < saveEvery {
		return
	}
	select {
	case e.saving <- struct{}{}:
	default:
		return
	}
	state := e.planner.State()
	e.unsaved, e.saved = false, now
	e.done.Go(func() {
		e.save(state)
		<-e.saving
	})
}

func (e *Engine) save(state planner.State) {
	state.Namespace, state.History = e.deps.Namespace, e.deps.History
	data, err := state.Encode()
	if err == nil {
		err = e.deps.Store.Save(data)
	}
	if err != nil {
		e.deps.Slog.Warn("saving the prefetch state failed", "err", err)
	}
}
