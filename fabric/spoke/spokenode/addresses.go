package spokenode

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage/disk"
)

// maxHubAddresses is as many as a wire.Client takes.
const maxHubAddresses = 16

// hubAddresses says where a node looks for its hub. It is kept in the data directory, so that the node can start with any
// of them.
type hubAddresses struct {
	nodes []string
	fixed bool // the config file sets nodes
	standbyRecord
}

// standbyRecord is the file "standby" (docs/internals/formats/replica.md).
type standbyRecord struct {
	Standby string `json:"standby,omitempty"`
	// Promoted has the addresses of the hub that gave Proof.
	Promoted []string `json:"promoted,omitempty"`
	Proof    string   `json:"proof,omitempty"`
}

func loadHubAddresses(dir disk.Dir, configured []string) (a hubAddresses, _ error) {
	a = hubAddresses{nodes: configured, fixed: len(configured) > 0}
	if !a.fixed {
		p, err := disk.ReadFile(dir, "hub")
		if err != nil {
			return a, err
		}
		a.nodes = strings.Split(string(p), ",")
	}
	p, err := disk.ReadFile(dir, "standby")
	if err == nil && len(p) > 0 {
		err = json.Unmarshal(p, &a.standbyRecord)
	}
	if err != nil {
		return a, fmt.Errorf("read the file standby: %w", err)
	}
	return a, nil
}

// all returns the addresses in the order in which they are tried.
func (a hubAddresses) all() (all []string) {
	for _, addr := range slices.Concat(a.Promoted, a.nodes, []string{a.Standby}) {
		if addr != "" && !slices.Contains(all, addr) && len(all) < max(maxHubAddresses, len(a.nodes)) {
			all = append(all, addr)
		}
	}
	return all
}

// after returns the addresses once a hub has announced a site.
func (a hubAddresses) after(site *system.Site) hubAddresses {
	if site.Proof < a.Proof { // a late answer of a hub that was replaced
		return a
	}
	if len(site.Hubs) > 0 && !a.fixed {
		a.nodes = site.Hubs
	}
	switch {
	case site.Proof != "" && len(site.Hubs) > 0:
		a.Promoted = site.Hubs
	case site.Proof != a.Proof: // a hub of one node announces none, and may be at either address
		a.Promoted = append([]string{a.Standby}, a.Promoted[:min(len(a.Promoted), 1)]...)
	}
	a.Standby = site.Standby
	a.Proof = site.Proof
	return a
}

// save writes what differs from old.
func (a hubAddresses) save(dir disk.Dir, old hubAddresses) error {
	if !slices.Equal(a.nodes, old.nodes) {
		if err := disk.WriteFile(dir, "hub", []byte(strings.Join(a.nodes, ","))); err != nil {
			return err
		}
	}
	if a.Standby == old.Standby && a.Proof == old.Proof && slices.Equal(a.Promoted, old.Promoted) {
		return nil
	}
	p, err := json.Marshal(a.standbyRecord)
	if err != nil {
		return err
	}
	return disk.WriteFile(dir, "standby", p)
}

// setHubs follows what a hub announces of its nodes and its standby.
func (r *Remote) setHubs(site *system.Site) error {
	next := r.hubs.after(site)
	if all := next.all(); !slices.Equal(all, r.hubs.all()) {
		if err := r.client.SetHubs(all); err != nil {
			return err
		}
		r.link.setHubs(all)
	}
	if err := next.save(r.Dir(), r.hubs); err != nil {
		return err
	}
	r.hubs = next
	return nil
}
