package state4

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"

	"github.com/spokefs/spokefs/fabric"
)

// A client ID has four parts of 16 bits: a digest of the client's first address, a number for the mount, a check value, and a
// serial number. A returning client keeps the first three. Releases before 0.5.0 gave IDs without the check value.
// See docs/internals/formats/nfs-client-id.md.

// Machine names a client's machine at all nodes, until it restarts.
type Machine struct {
	// Home stands for the address at which the machine got its first ID, and so outlasts a change of address. It is the real
	// address if an earlier release gave that ID.
	Home     netip.Addr
	Owner    string
	Verifier uint64
}

func digestOf(format string, args ...any) [sha256.Size]byte {
	return sha256.Sum256(fmt.Appendf(nil, format, args...))
}

func (id Identity) checkValue(mount uint32) uint16 {
	sum := digestOf("%d %d %s", mount, id.Verifier, id.Owner)
	return binary.BigEndian.Uint16(sum[:])
}

func (id Identity) hasCheckValue(client uint64) bool {
	return uint16(client>>16) == id.checkValue(uint32(client>>32))
}

// machineOf returns the Machine of the client with an ID.
func (id Identity) machineOf(client uint64) Machine {
	m := Machine{id.Addr, id.Owner, id.Verifier}
	if id.hasCheckValue(client) {
		home := [16]byte{0: 1} // in 100::/64, which no machine has
		sum := digestOf("%d %d %s", client>>48, id.Verifier, id.Owner)
		copy(home[8:], sum[:])
		m.Home = netip.AddrFrom16(home)
	}
	return m
}

// newClientID returns an unused ID. Unless former is 0, it has the same Mount and Machine as that.
func (t *Table) newClientID(id Identity, former uint64) uint64 {
	for {
		t.serial++
		number := t.boot + uint32(t.serial)
		mount := uint32(former >> 32)
		if former == 0 {
			sum := digestOf("%s", id.Addr)
			mount = binary.BigEndian.Uint32(sum[:])&^0xffff | number&0xffff
		}
		checked := former == 0 || id.hasCheckValue(former)
		if checked {
			number = uint32(id.checkValue(mount))<<16 | number&0xffff
		}
		client := uint64(mount)<<32 | uint64(number)
		if t.clients[client] == nil && client != former && id.hasCheckValue(client) == checked {
			return client
		}
	}
}

// Mount returns the upper half of the ID, which a Returning client keeps. A machine that has mounted two addresses of a site
// is two clients with one Identity, and only this tells them apart.
func (c *Client) Mount() uint32 { return uint32(c.ID >> 32) }

// LeftBehind returns the record of a client that has had the ID former at another node or address since, or nil.
func (t *Table) LeftBehind(id Identity, former uint64) *Client {
	for _, c := range t.byMachine[id.machineOf(former)] {
		if former != 0 && c.UID == id.UID && c.Mount() == uint32(former>>32) {
			return c
		}
	}
	return nil
}

// MachineUses is Client.Uses for a client and the other mounts of its machine.
func (t *Table) MachineUses(c *Client, h fabric.Handle) bool {
	otherUses := func(other *Client) bool { return other.Mount() != c.Mount() && other.Uses(h) }
	return c.Uses(h) || slices.ContainsFunc(t.byMachine[c.Machine], otherUses)
}

// unlist removes a client from the list of a key.
func unlist[K comparable](lists map[K][]*Client, key K, c *Client) {
	lists[key] = slices.DeleteFunc(lists[key], func(other *Client) bool { return other == c })
	if len(lists[key]) == 0 {
		delete(lists, key)
	}
}
