package lockmgr

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"time"
)

// clientList is what is stored for the next process (docs/internals/formats/lock-clients.md).
type clientList struct {
	Version int    `json:"version"`
	State   uint32 `json:"state"`
	Clients []Peer `json:"clients"`
}

const listVersion = 1

func checksum(body []byte) []byte {
	return fmt.Appendf(nil, "%08x\n", crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)))
}

func (l clientList) encode() []byte {
	slices.SortFunc(l.Clients, func(a, b Peer) int {
		return cmp.Or(a.Addr.Compare(b.Addr), cmp.Compare(a.Name, b.Name), a.Server.Compare(b.Server))
	})
	body, _ := json.Marshal(l) // it has nothing that cannot be encoded
	return slices.Concat(body, []byte("\n"), checksum(body))
}

func decodeList(p []byte) (l clientList, err error) {
	body, sum, _ := bytes.Cut(p, []byte("\n"))
	if !bytes.Equal(sum, checksum(body)) {
		return l, errors.New("wrong checksum")
	}
	if err := json.Unmarshal(body, &l); err != nil {
		return clientList{}, err
	}
	if l.Version != listVersion {
		return clientList{}, fmt.Errorf("version %d is not supported", l.Version)
	}
	return l, nil
}

// load reads the clients of the previous process, and starts the grace period if there are any.
func (m *Manager) load() {
	m.state = uint32(time.Now().Unix())&(1<<30-1) | 1 // unlike any that clients remember, if the list is gone
	if m.cfg.Node == nil {
		return
	}
	p, err := m.cfg.Node.LoadLockClients()
	if err == nil && len(p) == 0 {
		return
	}
	var list clientList
	if err == nil {
		list, err = decodeList(p)
	}
	if err != nil {
		m.log.Error("nfs: cannot read the list of clients with locks; their locks will be freed", "err", err)
	} else if m.state = list.State + 2; len(list.Clients) == 0 {
		return
	}
	for _, p := range list.Clients {
		m.clients[p] = &client{Peer: p, holders: map[holderKey]*holder{}, monitored: true, stored: true, inherited: true}
	}
	m.grace.Store(true)
	m.kept = m.cfg.Node.KeepInheritedLocks()
	if err := m.save(); err != nil { // a client ignores a second restart with the same state number
		m.log.Error("nfs: cannot store the state number of the lock manager", "err", err)
	}
}

// monitor makes sure that a client will be told of a restart. It must succeed before the client gets a lock.
func (m *Manager) monitor(c *client) error {
	stored := func() bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		c.monitored = true
		return c.stored
	}
	if stored() {
		return nil
	}
	m.saving.Lock()
	defer m.saving.Unlock()
	if stored() { // by another caller, meanwhile
		return nil
	}
	return m.save()
}

// unmonitorIdle takes clients that have had no locks for a while off the list.
func (m *Manager) unmonitorIdle() {
	m.saving.Lock()
	defer m.saving.Unlock()
	m.mu.Lock()
	before := len(m.clients)
	for key, c := range m.clients {
		if len(c.holders) == 0 && !c.inherited && time.Since(c.used) > monitorTime {
			delete(m.clients, key)
		}
	}
	changed := len(m.clients) < before
	m.mu.Unlock()
	if !changed {
		return
	}
	if err := m.save(); err != nil {
		m.log.Warn("nfs: cannot remove idle clients from the stored list", "err", err)
	}
}

// save stores the monitored clients. The caller holds saving.
func (m *Manager) save() error {
	m.mu.Lock()
	list := clientList{Version: listVersion, State: m.state}
	for _, c := range m.clients {
		if c.monitored {
			list.Clients = append(list.Clients, c.Peer)
		}
	}
	m.mu.Unlock()
	if m.cfg.Node != nil {
		if err := m.cfg.Node.SaveLockClients(list.encode()); err != nil {
			return fmt.Errorf("storing the clients with locks: %w", err)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range list.Clients {
		if c := m.clients[p]; c != nil {
			c.stored = true
		}
	}
	return nil
}
