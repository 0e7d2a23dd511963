package local

import "time"

// ReplaceLeader begins a new term, in which the hub knows only what is in its log.
func (h *Hub) ReplaceLeader() {
	h.log.Depose()
	for h.engine.Leads() {
		time.Sleep(time.Millisecond)
	}
	h.log.Elect()
}
