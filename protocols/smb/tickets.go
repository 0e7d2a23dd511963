package smb

import (
	"fmt"
	"slices"
)

// Samba checks a password once, when a session begins, and a session can connect to shares for as long as it lasts. So
// a share admits not users but tickets. A ticket is a group that one uid is in, and a session keeps the groups that it
// began with. A user whose password or groups change gets a new ticket, which no older session has.

// Tickets are the group IDs in this range.
const firstTicket, lastTicket = 2_100_000_000, 1<<31 - 1

func isTicket(gid uint32) bool { return gid >= firstTicket && gid <= lastTicket }

// tickets has the ticket of each uid.
type tickets struct {
	byUID  map[uint32]ticket
	issued uint32
}

type ticket struct {
	terms string // the names, groups and passwords that it was issued for
	gid   uint32
}

// issue gives a plan's accounts and shares their tickets. A user whose terms have changed is left out of this one plan:
// a sign-in that has just passed with the old password must not find the new ticket.
func (t *tickets) issue(p *plan) {
	old, terms := t.byUID, p.terms()
	t.byUID = map[uint32]ticket{}
	for _, a := range p.accounts {
		had, known := old[a.uid]
		switch _, done := t.byUID[a.uid]; {
		case done:
		case !known:
			t.byUID[a.uid] = ticket{terms[a.uid], firstTicket + t.issued%(lastTicket-firstTicket)}
			t.issued++
		case had.terms == terms[a.uid]:
			t.byUID[a.uid] = had
		}
	}
	lacksTicket := func(uid uint32) bool { return t.byUID[uid].gid == 0 }
	p.accounts = slices.DeleteFunc(p.accounts, func(a account) bool { return lacksTicket(a.uid) })
	readOnly := map[uint32]bool{}
	for i, a := range p.accounts {
		readOnly[a.uid] = a.readOnly
		p.accounts[i].gids = append(slices.Clip(a.gids), t.byUID[a.uid].gid)
	}
	for i := range p.shares {
		s := &p.shares[i]
		s.uids = slices.DeleteFunc(s.uids, lacksTicket)
		for _, uid := range s.uids {
			s.tickets = append(s.tickets, t.byUID[uid].gid)
			if readOnly[uid] {
				s.readers = append(s.readers, t.byUID[uid].gid)
			}
		}
	}
}

// terms describes the accounts of each uid.
func (p plan) terms() map[uint32]string {
	terms := map[uint32]string{}
	for _, a := range p.accounts {
		terms[a.uid] += fmt.Sprint(a)
	}
	return terms
}
