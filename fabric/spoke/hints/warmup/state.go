package warmup

import (
	"encoding/json"
	"fmt"
	"maps"

	"github.com/spokefs/spokefs/fabric/admin"
)

// StateFile is the name of the saved state in a spoke's data directory (docs/internals/formats/warm.md).
const StateFile = "warm.json"

const stateVersion = 1

type state struct {
	Version int              `json:"version"`
	LastID  int              `json:"last_id"`
	Jobs    []admin.WarmJob  `json:"jobs"`
	Orders  map[string]Order `json:"orders,omitempty"`
}

func (m *Manager) load() error {
	text, err := m.deps.Load()
	if err != nil || len(text) == 0 {
		return err
	}
	var s state
	if err := json.Unmarshal(text, &s); err != nil {
		return err
	}
	if s.Version != stateVersion {
		return fmt.Errorf("it has version %d, and this release reads version %d", s.Version, stateVersion)
	}
	m.lastID = s.LastID
	maps.Copy(m.orders, s.Orders)
	for _, status := range s.Jobs {
		m.jobs = append(m.jobs, &job{status: status})
	}
	return nil
}

func (m *Manager) saveLocked() error {
	if m.unreadable != nil {
		return m.unreadable
	}
	text, err := json.Marshal(state{stateVersion, m.lastID, m.statusesLocked(), m.orders})
	if err == nil {
		err = m.deps.Save(append(text, '\n'))
	}
	if err != nil {
		return fmt.Errorf("save %s: %w", StateFile, err)
	}
	return nil
}
