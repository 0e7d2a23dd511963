package warmup

import (
	"maps"
	"slices"

	"github.com/spokefs/spokefs/fabric/admin"
)

// Forget ends the jobs and pins of some portals at this node, and removes them and their paths from the saved state.
func (m *Manager) Forget(match func(portal string) bool) error {
	m.control.Lock()
	defer m.control.Unlock()
	jobs := m.find(func(s admin.WarmJob) bool { return match(s.Portal) })
	for _, j := range jobs {
		j.halt()
		m.release(j)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.jobs = slices.DeleteFunc(m.jobs, func(j *job) bool { return slices.Contains(jobs, j) })
	maps.DeleteFunc(m.orders, func(_ string, o Order) bool { return match(o.Request.Portal) })
	return m.saveLocked()
}
