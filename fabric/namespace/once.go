package namespace

import (
	"encoding/binary"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// An NFS client that gets no answer sends its request again, maybe to another node, or to the same
// after a restart: sessions and slots do not know that it is the same. So the result of each op that
// a caller has marked (Cred.Op) is kept for a while, and is the answer if the op comes again (A34).

const (
	// onceTime is the log time that a bucket of results is for; the last two whole ones are kept, so
	// that a result lives for 120 to 180 s.
	onceTime = fabric.Time(60e9)
	// RequestLife is the longest that a request is known when it comes again.
	RequestLife = 3 * time.Duration(onceTime)
	// MaxKept bounds the results of one bucket: 17,000 marked ops a second. What comes beyond is
	// carried out again if it is sent again.
	MaxKept = 1 << 20
)

// RequestOf gives the caller's key for an op that must not have its effect twice; ok is false if
// there is none.
func RequestOf(o Op) (key [16]byte, ok bool) {
	switch o := o.(type) {
	case *Make:
		key = o.Who.Op
	case *Link:
		key = o.Who.Op
	case *Rename:
		key = o.Who.Op
	case *Remove:
		key = o.Who.Op
	case *SetAttr:
		key = o.Who.Op
	}
	return key, key != [16]byte{}
}

// bucket is the number of the time that results are kept under now.
func (m *machine) bucket() uint64 { return uint64(max(m.c.wall, 0) / onceTime) }

func bucketKey(bucket uint64) []byte { return binary.BigEndian.AppendUint64([]byte{keyOnce}, bucket) }

// onceKey has the opcode too: a request may need several ops.
func onceKey(bucket uint64, request [16]byte, code Opcode) []byte {
	return append(append(bucketKey(bucket), request[:]...), byte(code))
}

// once carries out an op, unless a caller's request for it was carried out already.
func (m *machine) once(o Op, mine bool) OpResult {
	request, ok := RequestOf(o)
	if !ok || !mine {
		return m.apply(o, mine)
	}
	now := m.bucket()
	for back := range min(now, 2) + 1 {
		res, ok := load(m.v, onceKey(now-back, request, o.opcode()), (*reader).opResult)
		if !ok {
			continue
		}
		// What the first one gave to its session may be another's by now.
		owner, _ := GetW(m.v, res.Attr.Ino)
		_, held := m.v.Get(holdKey(res.Lost.Ino, m.sess.ID))
		res.W, res.Held, res.Again = res.W && owner == m.sess.ID, res.Held && held, true
		return res
	}
	res := m.apply(o, mine)
	if res.Code != fabric.Held { // that tells the caller to come again
		m.keep(now, onceKey(now, request, o.opcode()), &res)
	}
	return res
}

// kept is how many results the newest bucket has.
type kept struct{ bucket, count uint64 }

// keep stores a result, and drops the buckets that are over with the first of a new one.
func (m *machine) keep(now uint64, key []byte, res *OpResult) {
	k, _ := load(m.v, []byte{keyTally}, func(r *reader) kept { return kept{r.uint(), r.uint()} })
	if k.bucket != now {
		k = kept{bucket: now}
		if now > 2 {
			m.v.DeleteRange(bucketKey(0), bucketKey(now-2))
		}
	}
	if k.count == MaxKept {
		return
	}
	k.count++
	save(m.v, []byte{keyTally}, func(w *writer) { w.uint(k.bucket); w.uint(k.count) })
	save(m.v, key, func(w *writer) { w.opResult(res) })
}
