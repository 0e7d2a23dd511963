package namespace

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// A node that loses its session also loses the results of its last commands. So when an epoch ends, the result codes in
// its slots are saved in one record, for the node and operators to look up. This costs the commands themselves nothing.

const (
	// savedResultsTime is the least time for which the results of an ended epoch are kept, in log time.
	savedResultsTime = fabric.Time(24 * 3600e9)
	// MaxSavedEpochs limits the ended epochs whose results are kept. Beyond it the oldest are dropped early.
	MaxSavedEpochs = 1 << 16
)

// OpStatus is what became of a command.
type OpStatus string

// The statuses.
const (
	CarriedOut OpStatus = "carried out" // each op has its code
	Never      OpStatus = "never"       // not applied, and its epoch has ended
	Pending    OpStatus = "pending"     // not applied so far, and its epoch is live
	Forgotten  OpStatus = "forgotten"   // its epoch is unknown or too old
)

// Outcome is the status of a command and, if they are still known, the codes of its ops.
type Outcome struct {
	Fate  OpStatus      `json:"fate"`
	Codes []fabric.Code `json:"codes,omitempty"`
}

// NameOf returns the ID of a command: namespace.session.epoch.slot.seq.op. The name of the first op is for people,
// since one client request may take several commands.
func NameOf(ns string, c *Command) fabric.OpID {
	return fabric.OpID(fmt.Sprintf("%s.%x.%d.%d.%d.%s", ns, c.From.Session, c.From.Epoch, c.From.Slot, c.From.Seq, infoOf(c.Ops[0]).name))
}

// ParseOpID parses what NameOf returns. It returns Invalid if id is malformed.
func ParseOpID(id fabric.OpID) (ns string, from Origin, err error) {
	var session []byte
	_, err = fmt.Sscanf(strings.ReplaceAll(string(id), ".", " "), "%s %x %d %d %d %s",
		&ns, &session, &from.Epoch, &from.Slot, &from.Seq, new(string))
	if err != nil || len(session) != len(from.Session) || from.Seq == 0 {
		return "", Origin{}, &fabric.Error{Op: "operation id", Code: fabric.Invalid, Err: err}
	}
	from.Session = fabric.SessionID(session)
	return ns, from, nil
}

// savedResult is the saved result of one command.
type savedResult struct {
	slot  uint16
	seq   uint32
	codes []byte // none if the result was too long to keep
}

// slotResults reads the results in a live session's slots, by slot and seq.
func slotResults(v kv.View, id fabric.SessionID) (all []savedResult) {
	from := sessionKey(keyResult, id)
	for k, p := range v.Scan(from, after(from)) {
		a := savedResult{slot: binary.BigEndian.Uint16(k[17:]), seq: binary.BigEndian.Uint32(k[19:])}
		if res, err := DecodeResult(p); err == nil {
			for i := range res.Ops {
				a.codes = append(a.codes, byte(res.Ops[i].Code))
			}
		}
		all = append(all, a)
	}
	return all
}

func (r *reader) savedResults() (all []savedResult) {
	for range r.count(3) {
		all = append(all, savedResult{r.u16(), r.u32(), r.bytes()})
	}
	return all
}

func savedResultsKey(id fabric.SessionID, epoch uint64) []byte {
	return binary.BigEndian.AppendUint64(sessionKey(keySavedResults, id), epoch)
}

func endedKey(number uint64) []byte { return binary.BigEndian.AppendUint64([]byte{keyEnded}, number) }

// endedEpoch is an entry in the queue of ended epochs.
type endedEpoch struct {
	at    fabric.Time
	id    fabric.SessionID
	epoch uint64
}

// saveResults saves the results of an ending epoch, and deletes up to two expired records so that the queue shrinks.
func (m *machine) saveResults(s *Session) {
	all := slotResults(m.v, s.ID)
	save(m.v, savedResultsKey(s.ID, s.Epoch), func(w *writer) {
		w.uint(uint64(len(all)))
		for _, a := range all {
			w.uint(uint64(a.slot))
			w.uint(uint64(a.seq))
			w.bytes(a.codes)
		}
	})
	type queue struct{ first, next uint64 }
	q, _ := load(m.v, []byte{keyEnded}, func(r *reader) queue { return queue{r.uint(), r.uint()} })
	save(m.v, endedKey(q.next), func(w *writer) { w.int(int64(m.c.wall)); w.session(s.ID); w.uint(s.Epoch) })
	q.next++
	for range 2 {
		e, _ := load(m.v, endedKey(q.first), func(r *reader) endedEpoch { return endedEpoch{fabric.Time(r.int()), r.session(), r.uint()} })
		if m.c.wall-e.at <= savedResultsTime && q.next-q.first <= MaxSavedEpochs {
			break
		}
		m.v.Delete(savedResultsKey(e.id, e.epoch))
		m.v.Delete(endedKey(q.first))
		q.first++
	}
	save(m.v, []byte{keyEnded}, func(w *writer) { w.uint(q.first); w.uint(q.next) })
}

// OutcomeOf returns what became of a command.
func OutcomeOf(v kv.View, from Origin) Outcome {
	o := Outcome{Fate: Never}
	all, ended := load(v, savedResultsKey(from.Session, from.Epoch), (*reader).savedResults)
	if !ended {
		if s, ok := GetSession(v, from.Session); !ok || s.Epoch != from.Epoch {
			return Outcome{Fate: Forgotten}
		}
		o.Fate, all = Pending, slotResults(v, from.Session)
	}
	for _, a := range all {
		if a.slot != from.Slot || a.seq < from.Seq {
			continue
		}
		o.Fate = CarriedOut // seqs have no gaps
		if a.seq == from.Seq {
			for _, c := range a.codes {
				o.Codes = append(o.Codes, fabric.Code(c))
			}
		}
	}
	return o
}

// WasDropped succeeds if a command has not been applied and never will be. Otherwise it fails with Precondition.
type WasDropped struct{ From Origin }

func (*WasDropped) opcode() Opcode { return opWasDropped }

func (o *WasDropped) put(w *writer) {
	w.session(o.From.Session)
	w.uint(o.From.Epoch)
	w.uint(uint64(o.From.Slot))
	w.uint(uint64(o.From.Seq))
}

func (o *WasDropped) get(r *reader) {
	o.From = Origin{Session: r.session(), Epoch: r.uint(), Slot: r.u16(), Seq: r.u32()}
}

func (m *machine) wasDropped(o *WasDropped) OpResult {
	if OutcomeOf(m.v, o.From).Fate != Never {
		return OpResult{Code: fabric.Precondition}
	}
	return OpResult{}
}
