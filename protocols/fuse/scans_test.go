package fuse

import (
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

const smallWindow = mappedKiB << 10

func TestScansSideBySideTakeFewRequests(t *testing.T) {
	const readers, length = 8, 256 << 20
	var all scans
	var at, from, to [readers]int64
	requests := 0
	for ; at[0] < length; requests++ {
		for i := range int64(readers) {
			base := i << 30
			if start, end := all.next(base+at[i], smallWindow, smallWindow); start < end {
				from[i], to[i] = start-base, end-base
			}
			if at[i] += smallWindow; at[i] == from[i] {
				at[i] = to[i]
			}
		}
	}
	if wide := length / maxRequest; requests > wide*5/4 {
		t.Errorf("%d requests for each scan, against %d with the wide window", requests, wide)
	}
}

func TestOnlyScansInSmallRequestsAreReadAhead(t *testing.T) {
	for length, want := range map[int64]bool{smallWindow: true, largeRequest / 2: true, largeRequest: false, maxRequest: false} {
		var all scans
		got := false
		for off := int64(0); off < 64<<20 && !got; off += length {
			from, to := all.next(off, length, smallWindow)
			got = from < to
		}
		if got != want {
			t.Errorf("requests of %d bytes are read ahead: %v, want %v", length, got, want)
		}
	}
}

func TestSamplesAreNotReadAhead(t *testing.T) {
	const sample = 7 * smallWindow
	var all scans
	for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(2048) {
		for off := int64(0); off < sample; off += smallWindow {
			if from, to := all.next(int64(i)*sample+off, smallWindow, smallWindow); from < to {
				t.Fatalf("sample %d brings %d bytes", i, to-from)
			}
		}
	}
}

func TestStridesAreNotReadAhead(t *testing.T) {
	for _, length := range []int64{4096, 100 << 10, 1 << 20} {
		for nodes := int64(2); nodes < 5; nodes++ {
			var all scans
			for off := int64(0); off < 256<<20; off += nodes * length {
				if from, to := all.next(off, length, narrowKiB<<10); from < to {
					t.Fatalf("one of %d nodes reads %d bytes at %d, which brings %d", nodes, length, off, to-from)
				}
			}
		}
	}
}

func TestEveryChangeWaitsForAStoreInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var set narrowFiles
		first, finish := set.join(7), make(chan struct{})
		go first.stores.pass(func() { <-finish })
		synctest.Wait()
		var changes atomic.Int32
		for range 2 {
			go func() {
				set.stopStores(7)
				changes.Add(1)
			}()
			synctest.Wait()
			set.join(7) // must not hide the store from the next change
		}
		if changes.Load() != 0 {
			t.Error("a change has overtaken the store")
		}
		close(finish)
		synctest.Wait()
		first.stores.pass(func() { t.Error("a store follows the change") })
		if changes.Load() != 2 || set.join(7).stores.isMuted() {
			t.Error("a change still waits, or a later open gets no stores")
		}
	})
}

func TestAScanStopsShortOfAnotherReader(t *testing.T) {
	const other = minScan*smallWindow + 128<<10
	var all scans
	all.next(other, smallWindow, smallWindow)
	var to int64
	for i := range int64(minScan) {
		_, to = all.next(i*smallWindow, smallWindow, smallWindow)
	}
	if to != other {
		t.Errorf("it is read ahead up to %d, and the other reader is at %d", to, other)
	}
}
