package engine_test

import (
	"encoding/binary"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
)

// A table has files of row groups, in which each of two narrow columns comes before a wide one.
const tableFiles, rowGroups, narrowColumn, wideColumn = 8, 20, 16_000, 500_000

var columnLengths = []int{narrowColumn, wideColumn, narrowColumn, wideColumn}

func tableName(n int) string { return fmt.Sprintf("table/part-%d.parquet", n) }

// columnAt returns the offset of a column in a row group.
func columnAt(group, column int) int {
	off := len("PAR1") + group*2*(narrowColumn+wideColumn)
	for _, length := range columnLengths[:column] {
		off += length
	}
	return off
}

// parquetFile returns a file whose footer has only the places of its columns, in Thrift's compact protocol.
func (s *site) parquetFile() []byte {
	const i64, list, structure, stop = 6, 9, 12, 0
	footer := []byte{4<<4 | list, 0xf0 | structure, rowGroups}
	for group := range rowGroups {
		footer = append(footer, 1<<4|list, byte(len(columnLengths))<<4|structure)
		for column, length := range columnLengths {
			footer = binary.AppendVarint(append(footer, 3<<4|structure, 7<<4|i64), int64(length))
			footer = binary.AppendVarint(append(footer, 2<<4|i64), int64(columnAt(group, column)))
			footer = append(footer, stop, stop)
		}
		footer = append(footer, stop)
	}
	footer = append(footer, stop)
	content := make([]byte, columnAt(rowGroups, 0))
	s.bytes.Read(content[copy(content, "PAR1"):])
	return append(binary.LittleEndian.AppendUint32(append(content, footer...), uint32(len(footer))), "PAR1"...)
}

// longWait tells a wait for a round trip from one for bandwidth. The reader is faster than the link, so it often waits a moment.
const longWait = 15 * time.Millisecond

// queryFiles reads the narrow columns as pyarrow does: the last 64 KiB of a file, and then each column in a thread.
func (s *site) queryFiles(size int) (longWaits int64) {
	var slow atomic.Int64
	for n := range tableFiles {
		f := s.open(tableName(n))
		readPages := func(off, length int) {
			r := extent.Range{Off: int64(off), Len: int64(length)}.Pages(extent.MinPage, int64(size))
			if timed(func() { s.read(f, int(r.Off), int(r.Len)) }) >= longWait {
				slow.Add(1)
			}
		}
		readPages(size-64<<10, 64<<10)
		var threads errgroup.Group
		for _, column := range []int{0, 2} {
			threads.Go(func() error {
				for group := range rowGroups {
					readPages(columnAt(group, column), narrowColumn)
					time.Sleep(200 * time.Microsecond)
				}
				return nil
			})
		}
		s.must(threads.Wait())
		s.must(f.Close(s.t.Context()))
	}
	return slow.Load()
}

func TestNarrowColumnsRarelyWaitAndBringLittleElse(t *testing.T) {
	testenv.Long(t)
	synctest.Test(t, func(t *testing.T) {
		h := local.NewHub(t)
		writer, size := newSite(t, h.Default("writer"), fabric.Policy{}), 0
		for n := range tableFiles {
			content := writer.parquetFile()
			size = len(content)
			writer.put(tableName(n), content, size)
		}
		writer.publish()
		for _, mbits := range []int{256, 1000} {
			s := farSite(t, h, fmt.Sprint("far", mbits), fmt.Sprintf("60ms,%dmbit", mbits), fabric.Policy{})
			query := func() (longWaits int64, times float64) {
				waits, bytes := s.Counts().Waits, s.Traffic().Received
				took := timed(func() { longWaits = s.queryFiles(size) })
				time.Sleep(time.Minute)
				times = float64(s.Traffic().Received-bytes) / (tableFiles * rowGroups * 2 * narrowColumn)
				waits = s.Counts().Waits - waits
				t.Logf("%d Mbit/s: %v; %d waits, %d of them long; %.1f times the bytes", mbits, took, waits, longWaits, times)
				return longWaits, times
			}
			if longWaits, times := query(); longWaits > tableFiles*rowGroups/4 || times > 2.5 {
				t.Error("want at most one long wait in four row groups, and 2.5 times the bytes")
			}
			query()
			if longWaits, times := query(); longWaits > 0 || times > 0.1 {
				t.Error("the cache does not keep the columns of a query that is repeated")
			}
		}
	})
}

// DuckDB reads its columns in small calls, around which a wide window would read several times as much.
func TestAColdTableOfAFewMegabytesAsksForANarrowWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := local.NewHub(t)
		writer := newSite(t, h.Default("writer"), fabric.Policy{})
		narrow := map[string]bool{"a.parquet": true, "a.bin": false}
		for name := range narrow {
			writer.put(name, nil, 4<<20)
		}
		writer.publish()
		s := farSite(t, h, "far", "60ms,256mbit", fabric.Policy{})
		for name, want := range narrow {
			f := s.open(name)
			if got := f.(interface{ ReadsMayBeWasted() bool }).ReadsMayBeWasted(); got != want {
				t.Errorf("%s: a narrow window is %v, want %v", name, got, want)
			}
			s.must(f.Close(t.Context()))
		}
	})
}
