package rights

import (
	"reflect"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

var spanReader, spanWriter = sid("reader"), sid("writer")

// reading is a table in which a session has asked for R on the inodes 1 to files. The nth grant has seq n.
func reading(cfg Config, files int) *Table {
	t := NewTable(cfg)
	for _, e := range []Event{Led{Term: 1}, Opened{spanReader, 1}, Opened{spanWriter, 1}} {
		t.Step(0, e, nil)
	}
	for ino := range fabric.Ino(files) {
		t.Step(0, Wanted{ID: 1, Session: spanReader, Epoch: 1, Want: Want{Ino: ino + 1, Right: R}}, nil)
		t.Step(0, Interested{spanReader, 1, []uint16{(ino + 1).Bucket()}}, nil)
	}
	return t
}

func takeBack(ino fabric.Ino) Effect {
	return RecallEffect{spanReader, Recall{Ino: ino, Kind: Take, Seq: 1<<32 | uint64(ino), Term: 1}}
}

func TestMoreFilesThanRightsFit(t *testing.T) {
	const files = 10_000
	table := reading(Config{MaxRights: 64, EvictPerTick: 4, SpanFrom: 8}, files)
	step := func(e Event, held int, want ...Effect) {
		t.Helper()
		if got := table.Step(fabric.Instant(time.Hour), e, nil); !reflect.DeepEqual(got, want) || table.Stats().Rights != held {
			t.Errorf("%+v: %+v and %d rights, want %+v and %d", e, got, table.Stats().Rights, want, held)
		}
	}
	step(Ticked{}, files) // nothing is asked back, and no interest ends
	step(Changing{2, spanWriter, 1, []Intent{{Ino: 5000}}}, files, takeBack(5000), WaitingEffect{spanWriter, 5000})
	step(Acked{spanReader, 1, Ack{Ino: 5000, Seq: 1<<32 | 5000}}, files-1, Proceed{ID: 2})
	step(Released{spanReader, 1, Grant{Ino: 5001, Right: R, Seq: 1<<32 | 5000}}, files-1) // of an older grant
	step(Released{spanReader, 1, Grant{Ino: 5002, Right: R, Seq: 1<<32 | 5002}}, files-2)
	step(Changing{3, spanReader, 1, []Intent{{Ino: 5003}}}, files-2, Proceed{ID: 3})
	if got := table.Holders(5003); !slices.Equal(got, []fabric.SessionID{spanReader}) { // it may have it open
		t.Errorf("holders: %v", got)
	}
	if step(Expired{spanReader, 1}, 0); len(table.ranges) > 0 {
		t.Errorf("%d spans are left", len(table.ranges))
	}
}

func TestSpansAreBoundedToo(t *testing.T) {
	table := reading(Config{MaxRights: 3, EvictPerTick: 2, SpanFrom: 1, SpanBits: 2}, 100)
	if got := table.Step(0, Ticked{}, nil); table.Stats().Rights != 8 || !reflect.DeepEqual(got, []Effect{takeBack(1), takeBack(2)}) {
		t.Errorf("%d rights, and %+v", table.Stats().Rights, got)
	}
}

// BenchmarkTableMemory tells what the table needs for each of a million files that one session reads.
func BenchmarkTableMemory(b *testing.B) {
	const files = 1_000_000
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc)
	}
	for name, from := range map[string]int{"single": files + 1, "default": 0, "spans": 1} {
		b.Run(name, func(b *testing.B) {
			var table *Table
			before := heap()
			for b.Loop() {
				table = reading(Config{SpanFrom: from}, files)
			}
			b.ReportMetric((heap()-before)/files, "B/file")
			runtime.KeepAlive(table)
		})
	}
}
