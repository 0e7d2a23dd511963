package fuse

import (
	"errors"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

type fileWithCost struct {
	fabric.File
	wasteful, mapped, planned bool
}

func (f fileWithCost) ReadsMayBeWasted() bool { return f.wasteful }
func (f fileWithCost) UsuallyMapped() bool    { return f.mapped }
func (f fileWithCost) HasPlannedRanges() bool { return f.planned }

func TestOnlyAColdFileWithPlannedRangesGetsOnePage(t *testing.T) {
	var w window
	w.start(func(int) error { return nil }, 1024)
	now := time.Unix(1e9, 0)
	if got := w.fit(fileWithCost{wasteful: true, planned: true}, now); got != os.Getpagesize()>>10 {
		t.Errorf("a cold file gets %d KiB", got)
	}
	if w.fit(fileWithCost{planned: true}, now); w.kib != narrowKiB {
		t.Errorf("the next file, which is cached, gets %d KiB", w.kib)
	}
}

func TestWindowIsNarrowWhileAnOpenerMayStillCopyIt(t *testing.T) {
	var w window
	var written []int
	w.start(func(kib int) error {
		written = append(written, kib)
		return nil
	}, 1024)
	now := time.Unix(1e9, 0)
	w.fit(fileWithCost{}, now)
	w.fit(fileWithCost{wasteful: true}, now)
	w.fit(fileWithCost{}, now.Add(narrowFor/2))
	if want := []int{1024, narrowKiB}; !slices.Equal(written, want) {
		t.Errorf("wrote %v, want %v", written, want)
	}
	w.fit(fileWithCost{}, now.Add(narrowFor))
	if want := []int{1024, narrowKiB, 1024}; !slices.Equal(written, want) {
		t.Errorf("wrote %v, want %v", written, want)
	}
	written = nil
	w.fit(fileWithCost{mapped: true}, now.Add(narrowFor))
	w.fit(fileWithCost{wasteful: true, mapped: true}, now.Add(2*narrowFor))
	w.fit(fileWithCost{wasteful: true}, now.Add(5*narrowFor/2))
	w.fit(fileWithCost{}, now.Add(3*narrowFor))
	if want := []int{max(mappedKiB, os.Getpagesize()>>10), narrowKiB}; !slices.Equal(written, want) {
		t.Errorf("wrote %v, want %v", written, want)
	}
}

func TestWindowThatCannotBeSetIsLeftAlone(t *testing.T) {
	var w window
	tries := 0
	w.start(func(int) error {
		tries++
		return errors.ErrUnsupported
	}, 1024)
	w.fit(fileWithCost{wasteful: true}, time.Unix(1e9, 0))
	if tries != 1 {
		t.Errorf("%d tries", tries)
	}
}
