package namespace

import (
	"encoding/binary"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// An NFS client that gets no reply sends its request again, possibly to another node or after a restart, so sessions
// and slots cannot recognize it. The result of each op that carries a request key (Cred.Op) is therefore stored for a
// while, and returned if the op arrives again.

const (
	// requestPeriod is the length of a period of stored results, in log time. The last two whole periods are kept, so a
	// result lives for 120 to 180 s.
	requestPeriod = fabric.Time(60e9)
	// RequestLife is the longest time for which a retransmission is recognized.
	RequestLife = 3 * time.Duration(requestPeriod)
	// MaxKept limits the results stored per period, which allows 17,000 such ops a second. Ops beyond it are executed
	// again if they are retransmitted.
	MaxKept = 1 << 20
)

// RequestOf returns the caller's key for an op that must not take effect twice. ok is false if there is none.
func RequestOf(o Op) (key [16]byte, ok bool) {
	if infoOf(o).is(deduplicate) {
		key = FootprintOf(o).Who.Op
	}
	return key, key != [16]byte{}
}

// period returns the number of the current period.
func (m *machine) period() uint64 { return uint64(max(m.c.wall, 0) / requestPeriod) }

func periodKey(bucket uint64) []byte { return binary.BigEndian.AppendUint64([]byte{keyOnce}, bucket) }

// requestKey includes the opcode, because one request may need several ops.
func requestKey(bucket uint64, request [16]byte, code Opcode) []byte {
	return append(append(periodKey(bucket), request[:]...), byte(code))
}

// applyOnce applies an op, or returns the stored result if its request was applied before.
func (m *machine) applyOnce(o Op, fromSession bool) OpResult {
	request, ok := RequestOf(o)
	if !ok || !fromSession {
		return m.apply(o, fromSession)
	}
	now := m.period()
	for back := range min(now, 2) + 1 {
		res, ok := load(m.v, requestKey(now-back, request, o.opcode()), (*reader).opResult)
		if !ok {
			continue
		}
		// The rights and pins that the first attempt granted may have changed hands since.
		owner, _ := GetW(m.v, res.Attr.Ino)
		_, held := m.v.Get(holdKey(res.Lost.Ino, m.sess.ID))
		res.W, res.Held, res.Again = res.W && owner == m.sess.ID, res.Held && held, true
		return res
	}
	res := m.apply(o, fromSession)
	if res.Code != fabric.Held { // Held tells the caller to retry
		m.storeRequestResult(now, requestKey(now, request, o.opcode()), &res)
	}
	return res
}

// periodCount counts the results in the newest period.
type periodCount struct{ bucket, count uint64 }

// storeRequestResult stores a result. The first one of a new period also deletes the expired periods.
func (m *machine) storeRequestResult(now uint64, key []byte, res *OpResult) {
	k, _ := load(m.v, []byte{keyTally}, func(r *reader) periodCount { return periodCount{r.uint(), r.uint()} })
	if k.bucket != now {
		k = periodCount{bucket: now}
		if now > 2 {
			m.v.DeleteRange(periodKey(0), periodKey(now-2))
		}
	}
	if k.count == MaxKept {
		return
	}
	k.count++
	save(m.v, []byte{keyTally}, func(w *writer) { w.uint(k.bucket); w.uint(k.count) })
	save(m.v, key, func(w *writer) { w.opResult(res) })
}
