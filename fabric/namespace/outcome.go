package namespace

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// A node that loses its session cannot ask again what became of its last commands. So when an epoch ends, the
// codes in its slots are folded into one record, its epitaph (A35). Commands themselves pay nothing for that.

const (
	// epitaphTime is for how long an epitaph is kept at least, in log time.
	epitaphTime = fabric.Time(24 * 3600e9)
	// MaxEpitaphs bounds them: beyond it the oldest goes before its time.
	MaxEpitaphs = 1 << 16
)

// Fate is what became of a command.
type Fate string

// The fates.
const (
	CarriedOut Fate = "carried out" // each op has its code
	Never      Fate = "never"       // not carried out, and its epoch has ended
	Pending    Fate = "pending"     // not carried out so far; its epoch lives
	Forgotten  Fate = "forgotten"   // its epoch is not known, or no longer
)

// Outcome is the fate of a command and, if they are still known, the codes of its ops.
type Outcome struct {
	Fate  Fate          `json:"fate"`
	Codes []fabric.Code `json:"codes,omitempty"`
}

// NameOf is the id of a command: namespace.session.epoch.slot.seq.op. The first op is named for people, since one
// request of a client may take several commands.
func NameOf(ns string, c *Command) fabric.OpID {
	_, op, _ := strings.Cut(fmt.Sprintf("%T", c.Ops[0]), ".")
	return fabric.OpID(fmt.Sprintf("%s.%x.%d.%d.%d.%s", ns, c.From.Session, c.From.Epoch, c.From.Slot, c.From.Seq, strings.ToLower(op)))
}

// ParseOpID is the reverse. Invalid: it is none.
func ParseOpID(id fabric.OpID) (ns string, from Origin, err error) {
	var session []byte
	_, err = fmt.Sscanf(strings.ReplaceAll(string(id), ".", " "), "%s %x %d %d %d %s", &ns, &session, &from.Epoch, &from.Slot, &from.Seq, new(string))
	if err != nil || len(session) != len(from.Session) || from.Seq == 0 {
		return "", Origin{}, &fabric.Error{Op: "operation id", Code: fabric.Invalid, Err: err}
	}
	from.Session = fabric.SessionID(session)
	return ns, from, nil
}

// answer is what an epitaph has of one command.
type answer struct {
	slot  uint16
	seq   uint32
	codes []byte // none if the result was too long to keep
}

// answers reads the results in a live session's slots, by slot and seq.
func answers(v kv.View, id fabric.SessionID) (all []answer) {
	from := sessionKey(keyResult, id)
	for k, p := range v.Scan(from, after(from)) {
		a := answer{slot: binary.BigEndian.Uint16(k[17:]), seq: binary.BigEndian.Uint32(k[19:])}
		if res, err := DecodeResult(p); err == nil {
			for i := range res.Ops {
				a.codes = append(a.codes, byte(res.Ops[i].Code))
			}
		}
		all = append(all, a)
	}
	return all
}

func (r *reader) answers() (all []answer) {
	for range r.count(3) {
		all = append(all, answer{r.u16(), r.u32(), r.bytes()})
	}
	return all
}

func epitaphKey(id fabric.SessionID, epoch uint64) []byte {
	return binary.BigEndian.AppendUint64(sessionKey(keyEpitaph, id), epoch)
}

func endedKey(number uint64) []byte { return binary.BigEndian.AppendUint64([]byte{keyEnded}, number) }

// ending is an epitaph's place in the queue of all.
type ending struct {
	at    fabric.Time
	id    fabric.SessionID
	epoch uint64
}

// bury writes the epitaph of an epoch that ends, and drops up to two that are over, so that they get fewer.
func (m *machine) bury(s *Session) {
	all := answers(m.v, s.ID)
	save(m.v, epitaphKey(s.ID, s.Epoch), func(w *writer) {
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
		e, _ := load(m.v, endedKey(q.first), func(r *reader) ending { return ending{fabric.Time(r.int()), r.session(), r.uint()} })
		if m.c.wall-e.at <= epitaphTime && q.next-q.first <= MaxEpitaphs {
			break
		}
		m.v.Delete(epitaphKey(e.id, e.epoch))
		m.v.Delete(endedKey(q.first))
		q.first++
	}
	save(m.v, []byte{keyEnded}, func(w *writer) { w.uint(q.first); w.uint(q.next) })
}

// OutcomeOf tells what became of a command.
func OutcomeOf(v kv.View, from Origin) Outcome {
	o := Outcome{Fate: Never}
	all, ended := load(v, epitaphKey(from.Session, from.Epoch), (*reader).answers)
	if !ended {
		if s, ok := GetSession(v, from.Session); !ok || s.Epoch != from.Epoch {
			return Outcome{Fate: Forgotten}
		}
		o.Fate, all = Pending, answers(v, from.Session)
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
